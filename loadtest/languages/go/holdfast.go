//go:build !etcd

package main

import (
	"context"
	"os"
	"time"

	"holdfast"
)

func configOf(endpoints []string) holdfast.Config {
	return holdfast.Config{Endpoints: endpoints, Sequences: os.Getenv("WORKER_SEQUENCES") == "true"}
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
