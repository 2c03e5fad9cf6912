// The context of work under a lease.

package holdfast

import "context"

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

// closestName returns the lock of an enclosing context that a move of name most likely pauses too,
// or "". It gets an acquire through that pause.
func closestName(ctx context.Context, name string) (closest string) {
	longest := -1
	for each, _ := ctx.Value(leaseKey{}).(*leaseContext); each != nil; each = each.outer {
		for _, held := range each.lease.claim.names {
			length := 0
			for length < len(held) && length < len(name) && held[length] == name[length] {
				length++
			}
			if length > longest && each.lease.Err() == nil {
				closest, longest = held, length
			}
		}
	}
	return closest
}
