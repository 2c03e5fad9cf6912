package holdfast_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"holdfast"
)

// connect takes the endpoints and credentials from the HOLDFAST_ variables.
func connect() (context.Context, *holdfast.Client) {
	ctx := context.Background()
	client, err := holdfast.Connect(ctx, holdfast.Config{})
	if err != nil {
		log.Fatal(err)
	}
	return ctx, client
}

func ExampleClient_WithLock() {
	ctx, client := connect()
	defer client.Close()
	err := client.WithLock(ctx, "report", func(ctx context.Context, lease *holdfast.Lease) error {
		// Pass lease.Token() to whatever you write to, and stop when ctx is cancelled.
		fmt.Println("holding", lease.Name())
		return ctx.Err()
	}, holdfast.WithWait(10*time.Second))
	fmt.Println("error:", err)
	// Output:
	// holding report
	// error: <nil>
}

func ExampleClient_TryAcquire() {
	ctx, client := connect()
	defer client.Close()
	switch lease, err := client.TryAcquire(ctx, "invoices", holdfast.WithMinHold(time.Minute)); {
	case errors.Is(err, holdfast.ErrLockBusy):
		fmt.Println("another machine has the job")
	case err != nil:
		fmt.Println(err)
	default:
		defer lease.Release(ctx)
		fmt.Println("sending the invoices")
	}
	// Output: sending the invoices
}

func ExampleClient_Elect() {
	ctx, client := connect()
	defer client.Close()
	leadership, err := client.Elect(ctx, "scheduler", "10.0.0.7:8080")
	if err != nil {
		fmt.Println(err)
		return
	}
	defer leadership.Release(ctx)
	leading, cancel := leadership.Context(ctx)
	defer cancel()
	fmt.Println("leading:", leading.Err() == nil)
	// Output: leading: true
}
