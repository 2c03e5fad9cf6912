//go:build !etcd

package main

import (
	"context"
	"errors"
	"time"

	"holdfast"
)

func run(ctx context.Context, endpoint, name, mode string, seconds int) {
	client, err := holdfast.Connect(ctx, holdfast.Config{Endpoints: []string{endpoint}})
	check(err)
	ttl := time.Duration(seconds) * time.Second
	if mode == "try" {
		_, err = client.TryAcquire(ctx, name, holdfast.WithTTL(ttl))
		sayTry(err, errors.Is(err, holdfast.ErrLockBusy))
		return
	}
	lease, err := client.Acquire(ctx, name, holdfast.WithTTL(ttl))
	check(err)
	work(func() bool { return lease.Err() != nil }, func() error { return lease.Release(ctx) })
}
