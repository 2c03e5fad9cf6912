// Many callers share one lock, and each gives up after a limit. It prints the calls that ran in
// each slice of time.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"log"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"holdfast"
)

func main() {
	byCaller := flag.Bool("by-caller", false, "limit the wait by a context, and not by WithWait")
	callers, slices := flag.Int("callers", 0, ""), flag.Int("slices", 0, "")
	slice, limit := flag.Int("slice-ms", 0, ""), flag.Int("limit-ms", 0, "")
	work := flag.Int("work-ms", 0, "")
	flag.Parse()
	ms := func(count *int) time.Duration { return time.Duration(*count) * time.Millisecond }
	client, err := holdfast.Connect(context.Background(), holdfast.Config{Endpoints: flag.Args()})
	if err != nil {
		log.Fatal(err)
	}
	counts, began := make([]int64, *slices), time.Now()
	sliceNow := func() int { return int(time.Since(began) / ms(slice)) }
	body := func(context.Context, *holdfast.Lease) error {
		if at := sliceNow(); at < *slices {
			atomic.AddInt64(&counts[at], 1)
		}
		time.Sleep(ms(work))
		return nil
	}
	var all sync.WaitGroup
	for count := 0; count < *callers; count++ {
		all.Add(1)
		go func() {
			defer all.Done()
			for sliceNow() < *slices {
				if *byCaller {
					ctx, cancel := context.WithTimeout(context.Background(), ms(limit))
					_ = client.WithLock(ctx, "hot", body)
					cancel()
				} else {
					_ = client.WithLock(
						context.Background(), "hot", body, holdfast.WithWait(ms(limit)),
					)
				}
			}
		}()
	}
	all.Wait()
	if err := client.Close(); err != nil {
		log.Fatal(err)
	}
	_ = json.NewEncoder(os.Stdout).Encode(counts)
}
