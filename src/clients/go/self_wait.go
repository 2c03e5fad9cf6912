// Refuses an acquire that would wait for ever for a lease of its own caller.
//
// Invariant: a refused acquire could never have been granted. Its context ends with the leases that
// are in its way, so it would have been cancelled before they were released. The wait is refused
// only if nothing bounds it either: no limit, no deadline and no maximum hold.

package holdfast

import (
	"context"
	"time"
)

// A wait under a lease on the same lock, which is not refused, gives a warning after this long.
var selfWaitWarnTime = 5 * time.Second

// checkSelfWait returns DEADLOCK, or else a timer to stop, which may be nil, once the wait is over.
func (c *Client) checkSelfWait(ctx context.Context, names []string, t *terms) (*time.Timer, error) {
	if t.WaitMs < toMs(forever) {
		return nil, nil
	}
	nearest, _ := ctx.Value(leaseKey{}).(*leaseContext)
	if nearest == nil || !nearest.holdsAny(names) {
		return nil, nil
	}
	enclosing, isBounded := nearest.leasesThatEnd(ctx), false
	for _, l := range enclosing {
		isBounded = isBounded || l.grant.HoldMsMax > 0 || l.Err() != nil
	}
	suspect := ""
	for _, name := range names {
		own := c.leasesOn(name, enclosing)
		if !isBounded && ctx.Err() == nil && shutOut(own, t) {
			return nil, newError(
				"DEADLOCK", "the acquire of %q would wait for ever, because its context is that "+
					"of the %v; pass that lease on instead of acquiring again", name, own[0],
			)
		} else if len(own) > 0 {
			suspect = name
		}
	}
	if suspect == "" {
		return nil, nil
	}
	// For example, a nested reader queues behind a writer that waits for the outer reader. That
	// ends only if the writer gives up, which this client cannot know.
	return time.AfterFunc(selfWaitWarnTime, func() {
		c.log.warn("an acquire still waits for a lock that its own caller holds", "lock", suspect)
	}), nil
}

func (c *Client) leasesOn(name string, leases []*Lease) (found []*Lease) {
	for _, l := range leases {
		if indexOf(l.claim.names, name) >= 0 && c.sharesClusterWith(l.session.client) {
			found = append(found, l)
		}
	}
	return found
}

func (c *Client) sharesClusterWith(other *Client) bool {
	for _, id := range c.knownIDs() {
		if indexOf(other.knownIDs(), id) >= 0 {
			return true
		}
	}
	return c == other
}

// shutOut says whether these leases on one lock are enough to keep the acquire in the queue.
func shutOut(leases []*Lease, t *terms) bool {
	permits, capacity := t.Permits, t.Capacity
	for _, l := range leases {
		if (l.terms.Capacity == 0) != (t.Capacity == 0) {
			return false // The cluster answers MODE_MISMATCH.
		} else if t.Capacity == 0 && (t.Mode != Shared || l.Mode() != Shared) {
			return true
		}
		permits += l.terms.Permits
		capacity = lesser(capacity, l.terms.Capacity)
	}
	return permits > capacity
}
