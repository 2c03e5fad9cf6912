// Passes one lease to another process. A ticket has the id and secret of the lease's own session.
//
// Invariants:
//   - A ticket exists only after its sender has stopped holding, renewing and releasing the lease.
//   - At most one resume of a ticket succeeds, because a take-over ends the session that it names.
//
// The second rule needs a new random request id for each resume. For example, a queue delivers a
// job to two workers. If both derived the id from the ticket, the cluster would take the second
// request for a retry and replay its result, and both workers would hold the same lease.

package holdfast

import (
	"context"
	"errors"
	"fmt"
	"regexp"
)

var ticketForm = regexp.MustCompile(`^hft1\.([0-9a-f]{32}(?:[0-3][0-9a-f])?)\.([0-9a-f]{32})$`)

// Detach renews a lease that was acquired with WithDetachable, and leaves it to another process.
// It returns the ticket for Resume, which is a secret. The lease then counts as released here, but
// keeps its lock for one TTL. That also ends the context of an enclosing WithLock. After an error,
// nothing was passed on.
func (l *Lease) Detach(ctx context.Context) (ticket string, err error) {
	s := l.session
	if s.own == "" {
		return "", badRequest("to detach the %v, acquire it with WithDetachable", l)
	} else if err = l.Err(); err != nil {
		return "", err
	}
	err = s.renew(ctx, object{}, false)
	if err == nil || errors.Is(err, ErrLeaseLost) {
		err = l.Verify(ctx) // Only this renewal reports a forced release.
	}
	if err != nil {
		return "", err
	}
	s.mu.Lock()
	err = l.checkLocked()
	if err == nil {
		if len(s.leases) != 1 {
			panic("holdfast: a ticket passes on exactly one lease")
		}
		s.isDetached = true
		s.cancel()
		l.endLocked(ErrReleased)
	}
	s.mu.Unlock()
	if err != nil {
		return "", err
	}
	s.client.config.report(Activity{
		Kind: Released, Name: l.Name(), Lease: l, Duration: now() - l.since,
	})
	return "hft1." + s.id + "." + s.secret, nil
}

// Resume takes over the lease that Lease.Detach has left, with a new token. A ticket works once:
// this fails with ErrStaleTicket if it was used or its lease has ended. After an error whose
// Outcome is "unknown" it may be used up. If the context has ended the call, the client then frees
// the lock. Otherwise the lease expires.
func (v *view) Resume(ctx context.Context, ticket string) (*Lease, error) {
	parts := ticketForm.FindStringSubmatch(ticket)
	if parts == nil {
		return nil, badRequest("the ticket is not a string that Detach returned")
	} else if v.client.isClosing.Load() {
		return nil, ErrClosed
	}
	c, began, own := v.client, now(), newKey()
	defer c.letGo(own)
	s, r, err := c.takeOver(ctx, parts[1], parts[2], own, false)
	var lease *Lease
	if err == nil {
		lease, err = s.adoptOnlyLease(ctx, v.prefix)
	}
	switch {
	case err == nil:
		c.config.report(Activity{
			Kind: Acquired, Name: lease.Name(), Lease: lease, Duration: now() - began,
		})
		return lease, nil
	case c.isClosing.Load():
		err = ErrClosed
	case errors.Is(err, ErrLeaseLost):
		return nil, newError("STALE_TICKET", "the ticket was already resumed, "+
			"its lease has ended, or it belongs to another principal")
	case s == nil && ctx.Err() == nil:
		return nil, err
	case s == nil && r.isInDoubt:
		// Learn the session that the take-over may have opened, and close it to free the lock.
		c.spawn(func() {
			_, _, _ = c.takeOver(c.closed, parts[1], parts[2], own, true)
			c.letGo(own)
		})
	}
	if s == nil && !r.isInDoubt {
		return nil, err
	}
	unknown := newError(
		"UNKNOWN_OUTCOME", "the ticket may be used up, but its lease was not confirmed: %v", err,
	)
	unknown.Outcome = "unknown"
	return nil, unknown.wrapping(err)
}

func (c *Client) takeOver(
	ctx context.Context, id, secret, own string, once bool,
) (*session, *request, error) {
	taken := openedSession{Shard: mainShard}
	s := c.newSession(sessionKey{shard: mainShard, own: own})
	body := object{"secret": secret, "request_id": own}
	r := s.request("POST", "/v1/sessions/"+id+"/take-over", "secret", body, &taken)
	r.key, r.once = own, once
	if err := c.call(ctx, r); err != nil {
		return nil, r, err
	}
	s.shard = taken.Shard
	s.begin(taken)
	c.mu.Lock()
	defer c.mu.Unlock()
	key, o := sessionKey{shard: s.shard, own: own}, &opening{session: s}
	c.sessions.put(key, o)
	c.superviseLocked(key, o)
	return s, r, nil
}

// adoptOnlyLease renews before it reads, because the take-over may have been a replay.
func (s *session) adoptOnlyLease(ctx context.Context, prefix string) (*Lease, error) {
	renewal, sentAt, err := s.renewed(ctx, object{}, false)
	if err != nil {
		return nil, err
	}
	var page struct {
		NextToken *int64 `json:"next_token"`
		Leases    []struct {
			grant
			Since       int64
			HoldMsMin   int64 `json:"hold_ms_min"`
			LockDelayMs int64 `json:"lock_delay_ms"`
			BestEffort  bool  `json:"best_effort"`
			Permits     int
			Capacity    int
		}
	}
	for page.NextToken = new(int64); len(page.Leases) == 0; {
		if page.NextToken == nil {
			return nil, newError("STALE_LEASE", "the session has no lease")
		}
		r := s.request("GET", "/v1/sessions/"+s.id+"/leases", "leases", nil, &page)
		r.query.Set("after_token", fmt.Sprint(*page.NextToken))
		if err := s.client.call(ctx, r); err != nil {
			return nil, err
		}
	}
	row := page.Leases[0]
	row.ClusterTime, row.Fencing = row.Since, "required" // A maximum hold counts from the grant.
	if row.BestEffort {
		row.Fencing = "best-effort"
	}
	l := &Lease{
		session: s, grant: row.grant, since: now(),
		claim: &claim{names: row.Names, placed: make(chan struct{})},
		terms: terms{
			HoldMsMin: row.HoldMsMin, LockDelayMs: row.LockDelayMs, prefix: prefix,
			Permits: row.Permits, Capacity: row.Capacity,
		},

		renewedAt: sentAt, expiresAt: row.ExpiresAt,
		deadline: safeDeadline(sentAt, row.ExpiresAt-renewal.ClusterTime),
	}
	l.claim.place()
	s.client.claims.add(l.claim)
	if err := s.adopt(l); err != nil {
		s.client.claims.remove(l.claim)
		return nil, err
	}
	return l, nil
}
