//go:build etcd

package main

import (
	"context"
	"os"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// The busy client's session outlasts any scene.
const busyTTLS = 3600

// open turns gRPC's keep-alive on, with the shortest interval that gRPC allows.
func open(endpoints []string, ttlS int) *concurrency.Session {
	client, err := clientv3.New(clientv3.Config{
		Endpoints:            endpoints,
		DialKeepAliveTime:    10 * time.Second,
		DialKeepAliveTimeout: time.Second,
	})
	check(err)
	session, err := concurrency.NewSession(client, concurrency.WithTTL(ttlS))
	check(err)
	return session
}

// hold takes a lock through a client of its own. The channel closes when its lease is lost.
func hold(endpoints []string, name string, ttlS int) <-chan struct{} {
	session := open(endpoints, ttlS)
	check(concurrency.NewMutex(session, name).Lock(context.Background()))
	return session.Done()
}

// openClients opens only the busy client. That has no timeout of its own and retries no write, so
// each call gets the time of CALL_TIMEOUT_MS.
func openClients(endpoints []string, _ string) (cycle func(name string) error, wake func()) {
	session := open(endpoints, busyTTLS)
	timeout := time.Duration(number(os.Getenv("CALL_TIMEOUT_MS"))) * time.Millisecond
	limited := func(call func(context.Context) error) error {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		return call(ctx)
	}
	return func(name string) error {
		mutex := concurrency.NewMutex(session, name)
		if err := limited(mutex.Lock); err != nil {
			return err
		}
		return limited(mutex.Unlock)
	}, func() {}
}
