// The Go client's process in a soak; see resident.ts. Its argument is a token file.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"math/rand"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"holdfast"
)

const (
	callers   = 4
	watchers  = 48
	watchTime = 60 * time.Second
)

var operations, watches, failures, names atomic.Int64

// lock takes a new name, or one time in four a name that the other callers want too.
func lock(_ context.Context, client *holdfast.Client) error {
	name := "go/hot"
	if number := names.Add(1); number%4 != 0 {
		name = fmt.Sprint("go/", number)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	work := func(context.Context, *holdfast.Lease) error {
		time.Sleep(1500 * time.Millisecond)
		return nil
	}
	err := client.WithLock(
		ctx, name, work, holdfast.WithMetadata(strings.Repeat("m", rand.Intn(1024))),
	)
	if err == nil {
		operations.Add(2)
	}
	return err
}

func watch(running context.Context, client *holdfast.Client) error {
	ctx, cancel := context.WithTimeout(
		running, watchTime/2+time.Duration(rand.Int63n(int64(watchTime))),
	)
	defer cancel()
	events, err := client.Watch(ctx, "bell", holdfast.WatchOptions{})
	if err != nil {
		return err
	}
	defer events.Close()
	for err == nil {
		_, err = events.Next()
	}
	if ctx.Err() == nil {
		return err
	}
	watches.Add(1)
	return nil
}

func report(context.Context, *holdfast.Client) error {
	time.Sleep(time.Second)
	_, err := fmt.Printf(
		`{"operations":%d,"watches":%d,"failures":%d}`+"\n", operations.Load(), watches.Load(),
		failures.Load(),
	)
	return err
}

func churn(client *holdfast.Client) {
	running, stop := context.WithCancel(context.Background())
	var all sync.WaitGroup
	repeat := func(count int, step func(context.Context, *holdfast.Client) error) {
		all.Add(count)
		for ; count > 0; count-- {
			go func() {
				defer all.Done()
				for running.Err() == nil {
					if err := step(running, client); err != nil && running.Err() == nil {
						failures.Add(1)
						log.Print("Go: ", err)
						time.Sleep(time.Second)
					}
				}
			}()
		}
	}
	repeat(1, report)
	repeat(callers, lock)
	repeat(watchers, watch)
	_, _ = io.Copy(io.Discard, os.Stdin)
	stop()
	all.Wait()
}

func main() {
	ctx := context.Background()
	client, err := holdfast.Connect(ctx, holdfast.Config{TokenFile: os.Args[1]})
	if err != nil {
		log.Fatal(err)
	}
	err = client.WithLock(ctx, "resident/go", func(_ context.Context, held *holdfast.Lease) error {
		elected := make(chan error)
		resign := func(context.Context, *holdfast.Leadership) error { return nil }
		go func() { elected <- client.Lead(ctx, "standby/Go", "go", resign) }()
		churn(client)
		if err := <-elected; err != nil {
			return err
		}
		return held.Err()
	})
	if err != nil {
		log.Fatal(err)
	}
	if err := client.Close(); err != nil {
		log.Fatal(err)
	}
}
