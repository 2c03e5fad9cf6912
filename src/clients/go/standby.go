// Keeps an acquire waiting when one of its requests ends before its wait does.

package holdfast

import (
	"context"
	"errors"
)

type standby struct {
	until           instant
	outlastsOutages bool // The wait goes on through an outage even before it was queued.
	wasQueued       bool
	limitedSince    instant // A quota has kept it out of the queue since then, unless this is 0.
}

// goesOn says whether to queue again after err. isQueued says that its request was in the queue.
func (w *standby) goesOn(ctx context.Context, err error, isQueued bool) bool {
	w.wasQueued = w.wasQueued || isQueued
	var e *Error
	switch {
	case !errors.As(err, &e) || ctx.Err() != nil || now() >= w.until || errors.Is(err, ErrTLS):
		return false
	case errors.Is(err, ErrLeaseLost):
		// The lock was granted while this process was paused or cut off.
		return isQueued || e.refusal.Cause == "session_expired"
	case w.wasQueued:
		return e.isTemporary() || errors.Is(err, ErrLimit)
	}
	return isPaced(err) || (w.outlastsOutages && e.isTemporary())
}

// warnOfLimit reports a quota that keeps a wait from queueing again. A call reports other causes.
func (w *standby) warnOfLimit(c *Client, err error) {
	if !errors.Is(err, ErrLimit) {
		w.limitedSince = 0
	} else if w.limitedSince == 0 {
		w.limitedSince = now()
	} else {
		c.warnOfOutage(mainShard, w.limitedSince, nil, err)
	}
}

// stateOf says whether an acquire was in the queue, and whether it may yet be granted.
func (s *session) stateOf(p *pending) (wasQueued, isOpen bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return p.isQueued, s.pending[p.RequestID] != nil && s.ctx.Err() == nil
}

// awaitCancel returns when the next request can no longer come to wait for this one.
func (s *session) awaitCancel(ctx context.Context, p *pending, until instant) {
	for looks := 0; ctx.Err() == nil && now() < until; looks++ {
		if _, isOpen := s.stateOf(p); !isOpen {
			return
		}
		await(ctx, s.ctx, nil, lesser(until, now()+backoff(looks)))
	}
}
