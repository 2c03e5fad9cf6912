// The functions that the adapter gives the client to call.

package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync/atomic"

	"holdfast"
)

var (
	warnings    atomic.Pointer[request]
	isTokenHung atomic.Bool
)

type logger struct{}

func (logger) Debug(string, ...any) {}

func (logger) Warn(message string, args ...any) {
	if r := warnings.Load(); r != nil {
		r.send("item", object{"message": fmt.Sprint(message, args)})
	}
}

func hang() { select {} }

func (r request) config() holdfast.Config {
	config := holdfast.Config{
		Endpoints: r.Endpoints, Timeout: ms(r.DeadlineMs), TokenFile: r.TokenFile,
		CAFile: r.CAFile, CertFile: r.CertFile, KeyFile: r.KeyFile, Logger: logger{},
		Sequences: os.Getenv("ADAPTER_SEQUENCES") == "true",
	}
	if r.TokenFunction {
		config.TokenFile, config.TokenFunc = "", r.token
	}
	if r.HungHook {
		config.OnActivity = func(activity holdfast.Activity) {
			if activity.Kind != holdfast.Acquired {
				hang()
			}
		}
	}
	return config
}

func (r request) token(context.Context) (string, error) {
	if isTokenHung.Load() {
		hang()
	}
	text, err := os.ReadFile(r.TokenFile)
	return strings.TrimSpace(string(text)), err
}

func (r request) work(ctx context.Context, leadership *holdfast.Leadership) error {
	r.send("item", object{"token": leadership.Token()})
	<-ctx.Done()
	r.send("item", object{"token": 0})
	return nil
}

var blocksMayEnd = make(chan struct{})

func (r request) block(ctx context.Context, lease *holdfast.Lease) error {
	r.send("item", object{"token": lease.Token()})
	<-ctx.Done()
	r.send("item", object{"token": 0})
	<-blocksMayEnd
	return nil
}
