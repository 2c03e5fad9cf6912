// Command features is the worker for Go. ../workers.ts describes its input and output.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"holdfast"
)

const (
	capacity     = 16
	lineBytesMax = 64 << 20
)

var (
	ctx  = context.Background()
	wait = holdfast.WithWait(time.Minute)
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// cycleOf returns what one caller repeats.
func cycleOf(client *holdfast.Client, operation, name, text string, caller int) func() {
	plain := func(more ...holdfast.Option) func() {
		options := append(more, wait)
		return func() { check(must(client.Acquire(ctx, name, options...)).Release(ctx)) }
	}
	names := []string{name, name + "b", name + "c", name + "d"}
	nothing := func(context.Context, *holdfast.Lease) error { return nil }
	return map[string]func(){
		"lock":      plain(),
		"shared":    plain(holdfast.WithShared()),
		"semaphore": plain(holdfast.WithPermits(1, capacity)),
		"metadata":  plain(holdfast.WithMetadata(text)),
		"owner":     plain(holdfast.WithOwner(fmt.Sprint("caller-", caller))),
		"set":       func() { check(must(client.AcquireAll(ctx, names, wait)).Release(ctx)) },
		"block":     func() { check(client.WithLock(ctx, name, nothing, wait)) },
		"get":       func() { must(client.Get(ctx, name)) },
		"election": func() {
			leadership := must(client.Elect(ctx, name, "starting", wait))
			check(leadership.Proclaim(ctx, text))
			check(leadership.Release(ctx))
		},
		"ticket": func() {
			lease := must(client.Acquire(ctx, name, wait, holdfast.WithDetachable()))
			check(must(client.Resume(ctx, must(lease.Detach(ctx)))).Release(ctx))
		},
		"watch": func() {
			lease := must(client.Acquire(ctx, name, wait))
			check(lease.Release(ctx))
			watcher := must(client.Watch(ctx, name, holdfast.WatchOptions{Revision: lease.Token()}))
			defer watcher.Close()
			for must(watcher.Next()).Type != "ended" {
			}
		},
	}[operation]
}

func run(client *holdfast.Client, fields []string) int64 {
	end := time.Now().Add(time.Duration(must(strconv.Atoi(fields[1]))) * time.Millisecond)
	var cycles atomic.Int64
	var running sync.WaitGroup
	for caller, name := range fields[3:] {
		cycle := cycleOf(client, fields[0], name, fields[2], caller)
		running.Add(1)
		go func() {
			defer running.Done()
			for isFirst := true; isFirst || time.Now().Before(end); isFirst = false {
				cycle()
				cycles.Add(1)
			}
		}()
	}
	running.Wait()
	return cycles.Load()
}

func main() {
	endpoints, hasSequences := strings.Split(os.Args[2], ","), os.Args[1] == "go-sequences"
	config := holdfast.Config{Endpoints: endpoints, Sequences: hasSequences}
	client := must(holdfast.Connect(ctx, config))
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, lineBytesMax)
	for lines.Scan() {
		fmt.Println(run(client, strings.Split(lines.Text(), "\t")))
	}
	check(lines.Err())
	check(client.Close())
}
