//go:build etcd

package main

import (
	"context"
	"errors"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

func run(ctx context.Context, endpoint, name, mode string, seconds int) {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}})
	check(err)
	session, err := concurrency.NewSession(client, concurrency.WithTTL(seconds))
	check(err)
	mutex := concurrency.NewMutex(session, name)
	if mode == "try" {
		err = mutex.TryLock(ctx)
		sayTry(err, errors.Is(err, concurrency.ErrLocked))
		return
	}
	check(mutex.Lock(ctx))
	isLost := func() bool {
		select {
		case <-session.Done():
			return true
		default:
			return false
		}
	}
	work(isLost, func() error { return mutex.Unlock(ctx) })
}
