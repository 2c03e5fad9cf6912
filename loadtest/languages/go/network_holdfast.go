//go:build !etcd

package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"holdfast"
)

const (
	burstCalls = 12
	burstPause = 100 * time.Millisecond
)

func open(endpoints []string) *holdfast.Client {
	client, err := holdfast.Connect(context.Background(), configOf(endpoints))
	check(err)
	return client
}

func take(client *holdfast.Client, name string, options ...holdfast.Option) *holdfast.Lease {
	lease, err := client.Acquire(context.Background(), name, options...)
	check(err)
	return lease
}

func takeAndRelease(client *holdfast.Client, name string) error {
	lease, err := client.Acquire(context.Background(), name)
	if err != nil {
		return err
	}
	return lease.Release(context.Background())
}

// hold takes a lease through a client of its own. The channel closes when the lease is lost.
func hold(endpoints []string, name string, ttlS int) <-chan struct{} {
	lease := take(open(endpoints), name, holdfast.WithTTL(time.Duration(ttlS)*time.Second))
	go func() {
		for range time.Tick(100 * time.Millisecond) {
			fmt.Println("held", ttlS, lease.Remaining().Milliseconds())
		}
	}()
	return lease.Done()
}

// burst makes overlapping calls again and again through a client of its own, which batches them.
func burst(endpoints []string, prefix string) {
	client := open(endpoints)
	for index := 0; ; index++ {
		var calls sync.WaitGroup
		for call := 0; call < burstCalls; call++ {
			name := fmt.Sprint(prefix, "/burst/", index, "/", call)
			calls.Add(1)
			go func() {
				defer calls.Done()
				succeeded(takeAndRelease(client, name))
			}()
		}
		calls.Wait()
		fmt.Println("burst")
		time.Sleep(burstPause)
	}
}

// openClients opens the busy client, which cycle uses, and the idle ones, which wait for wake.
func openClients(endpoints []string, prefix string) (cycle func(name string) error, wake func()) {
	ctx := context.Background()
	busy, waiter, caller := open(endpoints), open(endpoints), open(endpoints)
	awaited, watched := take(busy, prefix+"/awaited"), take(busy, prefix+"/watched")
	go func() {
		if _, err := waiter.Acquire(ctx, awaited.Name()); succeeded(err) {
			fmt.Println("wait")
		}
	}()
	// A follower that is behind would otherwise report the grant.
	afterGrant := holdfast.WatchOptions{Revision: watched.Token() + 1}
	events, err := open(endpoints).Watch(ctx, watched.Name(), afterGrant)
	check(err)
	go func() {
		if _, err := events.Next(); succeeded(err) {
			fmt.Println("watch")
		}
	}()
	check(takeAndRelease(caller, prefix+"/call"))
	go burst(endpoints, prefix)
	return func(name string) error { return takeAndRelease(busy, name) }, func() {
		go func() { succeeded(awaited.Release(ctx)) }()
		go func() { succeeded(watched.Release(ctx)) }()
		go func() {
			if succeeded(takeAndRelease(caller, prefix+"/call")) {
				fmt.Println("call")
			}
		}()
	}
}
