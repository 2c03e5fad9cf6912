//go:build etcd

package main

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// connect opens one etcd client and one session for all callers.
func connect(endpoints []string, ttl time.Duration) (acquireFunc, func() error) {
	ctx := context.Background()
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints})
	check(err)
	session, err := concurrency.NewSession(client, concurrency.WithTTL(int(ttl.Seconds())))
	check(err)
	return func(name string) func() {
		mutex := concurrency.NewMutex(session, name)
		check(mutex.Lock(ctx))
		return func() { check(mutex.Unlock(ctx)) }
	}, session.Close
}
