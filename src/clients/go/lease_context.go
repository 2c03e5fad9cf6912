// The context of work under a lease.

package holdfast

import (
	"context"
	"errors"
)

// Context returns a child of parent that is cancelled when the lease is lost or released.
func (l *Lease) Context(parent context.Context) (context.Context, context.CancelFunc) {
	inner, cancel := withCancelCause(parent)
	outer, _ := parent.Value(leaseKey{}).(*leaseContext)
	ctx := &leaseContext{inner, l, cancel, outer}
	go func() {
		select {
		case <-l.done:
			ctx.refresh()
		case <-inner.Done():
		}
	}()
	return ctx, func() { cancel(nil) }
}

type leaseKey struct{}

// leaseContext reads the clock, because after a pause its user may run before any timer does.
type leaseContext struct {
	context.Context
	lease  *Lease
	cancel func(error)
	outer  *leaseContext // This is the context of an enclosing WithLock, or nil.
}

func (c *leaseContext) refresh() context.Context {
	for each := c; each != nil && c.Context.Err() == nil; each = each.outer {
		if err := each.lease.Err(); err != nil {
			each.cancel(err)
		}
	}
	return c.Context
}

func (c *leaseContext) Done() <-chan struct{} { return c.refresh().Done() }

func (c *leaseContext) Err() error { return c.refresh().Err() }

func (c *leaseContext) Value(key any) any {
	if key == (leaseKey{}) {
		return c
	}
	return c.Context.Value(key)
}

// run does work under the lease, and then releases it.
func (l *Lease) run(ctx context.Context, work func(context.Context, *Lease) error) (err error) {
	ctx, cancel := l.Context(ctx)
	defer func() {
		cancel()
		var lost *Error
		if errors.As(l.Release(context.Background()), &lost) && lost.Is(ErrLeaseLost) && !errors.Is(err, ErrLeaseLost) {
			both := *lost
			if both.wrapped = err; err != nil {
				both.Message += "; the work failed: " + err.Error()
			}
			err = &both
		}
	}()
	return work(ctx, l)
}
