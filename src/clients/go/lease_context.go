// The context of work under a lease.

package holdfast

import (
	"context"
	"sync/atomic"
	"time"
)

// Context returns a child of parent that is cancelled when the lease is lost or released.
func (l *Lease) Context(parent context.Context) (context.Context, context.CancelFunc) {
	inner, cancel := withCancelCause(parent)
	outer, _ := parent.Value(leaseKey{}).(*leaseContext)
	ctx := &leaseContext{Context: inner, lease: l, cancel: cancel, parent: parent, outer: outer}
	go func() {
		select {
		case <-l.Done():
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
	parent context.Context
	outer  *leaseContext // This is the context of an enclosing WithLock, or nil.
	probes atomic.Int32  // This many calls of endsWithoutDeadline are under way.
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

// probeZone marks the zero time that a probed leaseContext returns.
var probeZone = time.FixedZone("UTC", 0)

func (c *leaseContext) Deadline() (time.Time, bool) {
	deadline, ok := c.Context.Deadline()
	if !ok && c.probes.Load() > 0 {
		return time.Time{}.In(probeZone), false
	}
	return deadline, ok
}

// endsWithoutDeadline says whether ctx, which has the values of c, is cancelled with c and has no
// deadline. Values cannot tell that, because they also pass through context.WithoutCancel, and a
// WithCancel on top of that has a Done again. Deadline passes through exactly the contexts that
// hand a cancellation down and have no deadline of their own.
func (c *leaseContext) endsWithoutDeadline(ctx context.Context) bool {
	c.probes.Add(1)
	defer c.probes.Add(-1)
	deadline, ok := ctx.Deadline()
	return !ok && deadline.Location() == probeZone && ctx.Done() != nil
}

// leasesThatEnd returns the distinct leases whose end cancels ctx, or none if it has a deadline.
func (c *leaseContext) leasesThatEnd(ctx context.Context) (leases []*Lease) {
	for ; c != nil && c.endsWithoutDeadline(ctx); ctx, c = c.parent, c.outer {
		if indexOf(leases, c.lease) < 0 {
			leases = append(leases, c.lease)
		}
	}
	return leases
}

// holdsAny says whether this or an enclosing context has had a lease on one of the names.
func (c *leaseContext) holdsAny(names []string) bool {
	for ; c != nil; c = c.outer {
		for _, name := range names {
			if indexOf(c.lease.claim.names, name) >= 0 {
				return true
			}
		}
	}
	return false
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
