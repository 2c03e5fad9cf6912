// Package exports shows how a request takes a lock, and passes it to a worker as a ticket. The
// queue must retry a job after any error of runExport, including ErrLockBusy.
//
// The rules are in docs/guide/patterns.md#passing-a-lock-on
package exports

import (
	"context"
	"errors"
	"time"

	"holdfast"
)

// You supply these. isExported reads from your data whether the work is done.
var (
	enqueue     func(ctx context.Context, order, ticket string) error
	isExported  func(ctx context.Context, order string) (bool, error)
	writeExport func(ctx context.Context, order string, lease *holdfast.Lease) error
)

func startExport(ctx context.Context, client *holdfast.Client, order string) error {
	sent, err := client.TryAcquire(ctx, "exports/"+order,
		holdfast.WithDetachable(), holdfast.WithTTL(10*time.Minute))
	if err != nil {
		return err
	}
	defer sent.Release(ctx) // This does nothing after a detach.
	ticket, err := sent.Detach(ctx)
	if err != nil {
		return err
	}
	if err = enqueue(ctx, order, ticket); err != nil {
		cleanup := context.Background() // ctx may have ended.
		if lease, err := client.Resume(cleanup, ticket); err == nil {
			lease.Release(cleanup)
		}
	}
	return err
}

func runExport(ctx context.Context, client *holdfast.Client, order, ticket string) error {
	lease, err := client.Resume(ctx, ticket)
	if errors.Is(err, holdfast.ErrStaleTicket) { // The job is late, retried or delivered twice.
		lease, err = client.TryAcquire(ctx, "exports/"+order)
	}
	if err != nil {
		return err
	}
	defer lease.Release(ctx)
	work, cancel := lease.Context(ctx)
	defer cancel()
	if done, err := isExported(work, order); done || err != nil {
		return err
	}
	if err := writeExport(work, order, lease); err != nil {
		return err
	}
	return lease.Err()
}
