//go:build !etcd

package main

import (
	"context"
	"os"
	"reflect"
	"time"

	"holdfast"
)

// configOf sets Sequences by its name, because the client may be of a build that lacks it.
func configOf(endpoints []string) holdfast.Config {
	config := holdfast.Config{Endpoints: endpoints}
	if field := reflect.ValueOf(&config).Elem().FieldByName("Sequences"); field.IsValid() {
		field.SetBool(os.Getenv("WORKER_SEQUENCES") == "true")
	}
	return config
}

// connect opens one Holdfast client for all callers.
func connect(endpoints []string, ttl time.Duration) (acquireFunc, func() error) {
	ctx := context.Background()
	client, err := holdfast.Connect(ctx, configOf(endpoints))
	check(err)
	return func(name string) func() {
		lease, err := client.Acquire(ctx, name, holdfast.WithTTL(ttl))
		check(err)
		return func() {
			check(lease.Err())
			check(lease.Release(ctx))
		}
	}, client.Close
}
