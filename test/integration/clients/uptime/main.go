// Prints the tokens of three leases, and those that a watch and a read show. Its argument is a URL.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"holdfast"
)

const fortyDays = 40 * 24 * time.Hour

func must[Value any](value Value, err error) Value {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), fortyDays)
	defer cancel()
	client := must(holdfast.Connect(ctx, holdfast.Config{Endpoints: os.Args[1:]}))
	defer client.Close()
	var leases []*holdfast.Lease
	for _, name := range []string{"job/a", "job/b", "job/c"} {
		lease := must(client.Acquire(ctx, name, holdfast.WithMaxHold(fortyDays)))
		defer lease.Release(ctx)
		leases = append(leases, lease)
		fmt.Println(lease.Token())
	}
	options := holdfast.WatchOptions{Prefix: true, Revision: leases[0].Token()}
	watcher := must(client.Watch(ctx, "job/", options))
	defer watcher.Close()
	for _, lease := range leases {
		fmt.Println(must(watcher.Next()).Token)
		must(0, lease.Verify(ctx))
	}
	fmt.Println(must(client.Get(ctx, "job/c")).Holder.Token)
}
