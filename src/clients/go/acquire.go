// Acquires a lock.

package holdfast

import (
	"context"
	"fmt"
	"time"
)

const (
	// A request with a limit waits at most this long; a longer wait queues again.
	waitMax         = time.Hour
	unlimitedWaitMs = 1<<32 - 1 // This wait_ms asks for a wait that lasts as long as its session.
)

func (c *Client) acquire(ctx context.Context, name string, t terms) (*Lease, error) {
	ctx, abort := context.WithCancel(ctx)
	defer abort()
	own := &claim{
		names: append([]string{name}, t.MoreNames...), placed: make(chan struct{}), abort: abort,
	}
	began := now()
	if t.own != "" {
		defer c.letGo(t.own)
	}
	lease, err := c.acquireAs(ctx, own, t, began)
	own.place()
	own.setWaiting(&c.lanes, false)
	if err != nil {
		if c.isClosing.Load() {
			err = ErrClosed
		}
		c.claims.remove(own)
		c.config.report(Activity{
			Kind: AcquireFailed, Name: name, Duration: now() - began, Err: err,
		})
		return nil, err
	}
	took := lease.since - began
	c.config.report(Activity{Kind: Acquired, Name: name, Lease: lease, Duration: took})
	return lease, nil
}

// waitEnd returns when the cluster is to end a wait. That is just before the context ends, because
// the cluster would otherwise grant the lock to a caller that has left.
func (c *Client) waitEnd(
	ctx context.Context, began instant, wait time.Duration,
) (_ instant, isOfContext bool) {
	if deadline, ok := ctx.Deadline(); ok && wait > 0 && time.Until(deadline) < wait {
		left := time.Until(deadline)
		margin := 2*time.Duration(c.lanes.roundTrip.Load()) + 5*time.Millisecond
		return now() + left - lesser(left/4, margin), true
	}
	return began + wait, false
}

func (c *Client) acquireAs(
	ctx context.Context, own *claim, t terms, began instant,
) (*Lease, error) {
	warning, err := c.checkSelfWait(ctx, own.names, &t)
	if err != nil {
		return nil, err
	} else if warning != nil {
		defer warning.Stop()
	}
	waitUntil, isOfContext := c.waitEnd(ctx, began, fromMs(t.WaitMs))
	isChosen := !isOfContext && t.WaitMs < toMs(forever)
	standby := standby{until: waitUntil, outlastsOutages: t.outlastsOutages}
	for restarts := 0; ; restarts++ {
		isBehind := c.lineUp(ctx, own, t.WaitMs > 0)
		if c.isClosing.Load() { // Otherwise Close finds the claim, and aborts it.
			return nil, ErrClosed
		}
		p := &pending{terms: t, claim: own, isBehind: isBehind}
		s, err := c.sessionFor(ctx, p)
		if err != nil {
			if !standby.goesOn(ctx, err, false) {
				return nil, err
			}
			standby.warnOfLimit(c, err)
			await(ctx, c.closed, nil, now()+backoff(restarts))
			continue
		}
		left := greater(time.Millisecond, waitUntil-now())
		if !isChosen && !isOfContext {
			p.WaitMs = unlimitedWaitMs
		} else if t.WaitMs > 0 {
			p.WaitMs = toMs(lesser(left, s.waitLimit(isChosen)))
		}
		lease, err := s.attempt(ctx, p)
		wasQueued, _ := s.stateOf(p)
		goesOn := standby.goesOn(ctx, err, wasQueued)
		switch answer := refusalOf(err); {
		case err != nil && c.isClosing.Load():
			return nil, ErrClosed
		case answer.Code == "SESSION_EXPIRED":
			s.end("its session has ended")
		case answer.Code == "CROSS_SHARD" && answer.OwnerShard != nil:
			c.noteShard(own.names[0], fmt.Sprint(answer.OwnerShard))
		case answer.Field == "wait_ms" && isOfContext && p.WaitMs > 1:
			s.lowerWaitLimit(p.WaitMs)
			continue
		case answer.Code == "WAIT_TIMEOUT" && isOfContext && now() >= waitUntil-time.Millisecond:
			<-ctx.Done()
			return nil, ctx.Err()
		case goesOn:
			c.log.debug("queueing again", "name", own.names[0], "error", err)
			standby.warnOfLimit(c, err)
			s.awaitCancel(ctx, p, waitUntil)
		case answer.Code != "WAIT_TIMEOUT" || (isChosen && left <= fromMs(p.WaitMs)):
			return lease, err
		}
		if now() > waitUntil+c.config.Timeout {
			return nil, newError("NO_QUORUM", "%q was not acquired in time: %v", own.names[0], err)
		}
		sleep(ctx, backoff(restarts))
	}
}

// lineUp says whether the claim waits behind another of this client, and lets that one go first.
func (c *Client) lineUp(ctx context.Context, own *claim, waits bool) bool {
	earlier := c.claims.add(own)
	if len(earlier) == 0 || !waits || c.isClosing.Load() {
		return false
	}
	own.setWaiting(&c.lanes, true)
	until := now() + attemptTime
	for _, each := range earlier {
		await(ctx, c.closed, each.placed, until)
		if ttlMs := each.defaultTTLMs.Load(); ttlMs > 0 {
			own.defaultTTLMs.Store(ttlMs)
		}
	}
	return true
}

func (c *Client) sessionFor(ctx context.Context, p *pending) (*session, error) {
	shard, err := c.shardOf(ctx, p.claim.names[0])
	if err != nil {
		return nil, err
	}
	ttlMs := p.TTLMs
	if ttlMs == 0 && p.isBehind {
		ttlMs = p.claim.defaultTTLMs.Load()
	}
	var s *session
	if p.own != "" {
		s, err = c.ownSession(ctx, shard, p.terms)
	} else {
		s, err = c.chooseSession(ctx, shard, ttlMs, p.isBehind)
	}
	if isInvalid(err) {
		c.noteShard(p.claim.names[0], "") // The shard was removed.
	}
	return s, err
}

func (s *session) attempt(ctx context.Context, p *pending) (*Lease, error) {
	name := p.claim.names[0]
	p.RequestID, p.SessionID = newKey(), s.id
	l := &Lease{session: s, claim: p.claim, terms: p.terms}
	r := s.request("POST", "/v1/locks/{}/acquire", "held", nil, &l.grant)
	p.since, r.subject = now(), name
	r.key, r.waitUntil, r.priority = p.RequestID, p.since+fromMs(p.WaitMs), ordinary
	if p.WaitMs == unlimitedWaitMs {
		r.waitUntil = p.since + forever
	}
	if p.isBehind {
		r.priority = behind
		r.mayLinger = p.claim.isFarBehind && p.Mode == "" && fromMs(p.WaitMs) > nearTime
	} else if p.WaitMs > 0 {
		r.priority = mayWait
	}
	s.setPending(p)
	err := s.decide(ctx, r, p, &l.grant)
	if err == nil {
		if p.TTLMs == 0 {
			p.claim.defaultTTLMs.Store(l.grant.TTLMs)
		}
		err = s.confirm(ctx, l, p.since)
	}
	if err == nil {
		return l, nil
	}
	if r.isInDoubt && !p.isRefused {
		s.cancelLater(p)
	} else {
		s.settle(p.terms)
	}
	return nil, err
}

// confirm gives a grant its safe deadline. sentAt is when its request was first sent.
func (s *session) confirm(ctx context.Context, l *Lease, sentAt instant) error {
	latest := l.grant.period
	isLengthened, err := s.lengthen(ctx, latest.TTLMs)
	// A replayed lease may have ended, and after a wait little of a lease is provably left.
	confirmedAt := now()
	isOld := confirmedAt-sentAt > fromMs(latest.ExpiresAt-latest.ClusterTime)/3
	if err == nil && (l.grant.Replay || isOld || isLengthened) {
		latest, sentAt, err = s.renewLease(ctx, l.grant.ID, object{})
		confirmedAt = now()
	}
	if err != nil {
		return err
	}
	l.renewedAt, l.expiresAt, l.since = sentAt, latest.ExpiresAt, confirmedAt
	l.deadline = safeDeadline(sentAt, latest.ExpiresAt-latest.ClusterTime)
	return s.adopt(l)
}
