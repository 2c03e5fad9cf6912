// A session in one shard. One renewal keeps all its leases alive.

package holdfast

import (
	"context"
	"errors"
	"net/url"
	"sync"
	"sync/atomic"
	"time"
)

const (
	tickTime = 250 * time.Millisecond // No timer is longer, as timers stand still in a suspend.
	// An unused session closes itself after this long, or after three TTLs.
	idleTime   = 30 * time.Second
	unanswered = "no renewal was answered"
)

type object = map[string]any

type session struct {
	client            *Client
	shard, id, secret string
	ctx               context.Context // This context ends with the session.
	cancel            func()
	wake              chan struct{}
	acknowledgeDue    chan struct{}
	chores            chores
	firstTTLMs        int64

	// askedTTLMs is the TTL that the session has, or to which an acquire or a grant is raising it.
	// Writers hold mu.
	askedTTLMs atomic.Int64

	// own is the key of the one call that uses the session, if its lease is detachable. That call
	// sets isLetGo at its end.
	own     string
	isLetGo atomic.Bool

	takesSequences atomic.Bool

	comparing  sync.Mutex
	afterToken int64

	mu               sync.Mutex
	leases           map[string]*Lease // A lease stays here until its release is confirmed.
	orphans          map[string]bool
	ttlMs, longestMs int64
	pending          map[string]*pending // The key is the free-form id, even if that is not sent.
	window           window
	isAcknowledging  bool // It is true from acknowledgeDue until the end of that request.
	// This is the longest wait that the cluster is not known to refuse.
	waitMax time.Duration
	// A background renewal has begun, and none has been answered or has failed since.
	isAwaited  bool
	isDetached bool // It belongs to the holder of its ticket, so nothing here may close it.
	failures   int
	fault      string
	waits
	keeping

	// renewedAt is when the newest renewal that succeeded, or else the opening, was sent.
	renewedAt instant
	// triedAt is when the newest background renewal began.
	// It is unanswered while triedAt > renewedAt.
	triedAt instant
	// retryAt is when an unanswered or failed renewal is repeated, if one is still due.
	retryAt instant
	// usedAt is when the session last had a lease, an acquire or a new caller.
	usedAt       instant
	hasNewCaller bool // The next tick sets usedAt, which spares each caller a system call.
	// wakeAt is when the supervising goroutine next looks at the session, unless it is woken
	// earlier.
	wakeAt instant
}

// waitLimit returns the longest wait of one request. A limit that the caller has chosen is not
// lowered.
func (s *session) waitLimit(isChosen bool) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if isChosen {
		return waitMax
	}
	return s.waitMax
}

// lowerWaitLimit halves a wait that was refused, because the error does not have the cluster's
// limit.
func (s *session) lowerWaitLimit(refusedMs int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waitMax = lesser(s.waitMax, fromMs(refusedMs/2))
}

func (s *session) setPending(p *pending) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pending[p.RequestID] = p
}

func (s *session) settle(t terms) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.settleLocked(t.RequestID)
}

func (s *session) settleLocked(key string) {
	if p := s.pending[key]; p != nil {
		s.window.reach(&p.number, numberSettled)
		delete(s.pending, key)
		s.drainLocked()
	}
}

func (s *session) request(method, path, expects string, body, answer any) *request {
	return &request{
		method: method, path: path, query: url.Values{}, expects: expects,
		body: body, answer: answer, shard: s.shard, secret: s.secret, priority: urgent,
	}
}

// use keeps the session from being closed as idle, and says whether it is still usable.
func (s *session) use() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hasNewCaller = true
	return s.ctx.Err() == nil
}

// adopt is the only way by which a grant reaches the program.
func (s *session) adopt(l *Lease) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.client.isClosing.Load() {
		return ErrClosed
	} else if s.ctx.Err() != nil || s.orphans[l.grant.ID] || l.deadline <= now() {
		return newError("LEASE_EXPIRED", "the %v ended before it could be used", l)
	}
	s.leases[l.grant.ID] = l
	s.settleLocked(l.terms.RequestID)
	if lesser(l.deadline, l.renewedAt+fromMs(l.grant.TTLMs)/3) < s.wakeAt {
		notify(s.wake)
	}
	return nil
}

// lengthen raises the TTL if the cluster allows it, because no lease outlives its session.
func (s *session) lengthen(ctx context.Context, ttlMs int64) (isRaised bool, err error) {
	s.mu.Lock()
	s.askedTTLMs.Store(greater(s.askedTTLMs.Load(), ttlMs))
	s.longestMs = greater(s.longestMs, ttlMs)
	isShorter, longestMs := s.ttlMs < ttlMs, s.longestMs
	s.mu.Unlock()
	if isShorter {
		err = s.renew(ctx, object{"ttl_ms": longestMs}, false)
		if isInvalid(err) && s.own != "" {
			return false, badRequest(
				"a detachable lease needs a session with its TTL of %d ms: %v", ttlMs, err,
			)
		} else if isInvalid(err) {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.longestMs = 0
			return false, nil
		}
	}
	return isShorter, err
}

// end marks all leases as lost, and stops the session's goroutines.
func (s *session) end(reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cancel()
	for _, l := range s.leases {
		l.loseLocked("SESSION_EXPIRED", reason)
	}
}

func (s *session) supervise() {
	for s.ctx.Err() == nil {
		s.mu.Lock()
		t, isSpent := now(), s.isLetGo.Load()
		if len(s.leases) > 0 || len(s.pending) > 0 {
			isSpent = false
		}
		if len(s.leases) > 0 || len(s.pending) > 0 || s.hasNewCaller {
			s.usedAt, s.hasNewCaller = t, false
		}
		if isSpent || t-s.usedAt > lesser(idleTime, 3*fromMs(s.ttlMs)) {
			s.cancel()
			s.mu.Unlock()
			_ = s.close() // Otherwise it expires.
			return
		}
		s.wakeAt = s.tickLocked(t, s.client.spawn, s.renewInBackground)
		timer := time.NewTimer(s.wakeAt - t)
		s.mu.Unlock()
		select {
		case <-timer.C:
		case <-s.wake:
		case <-s.acknowledgeDue:
			s.client.spawn(s.acknowledge)
		case <-s.ctx.Done():
		}
		timer.Stop()
	}
}

// tickLocked spawns renew if a renewal is due, and returns when to look again.
func (s *session) tickLocked(t instant, spawn func(func()), renew func()) instant {
	interval := fromMs(s.ttlMs) / 3
	due, next := s.renewedAt+interval, t+tickTime
	for _, l := range s.leases {
		isHeld := l.checkLocked() == nil
		if own := fromMs(l.grant.TTLMs) / 3; isHeld || l.isKept {
			interval, due = lesser(interval, own), lesser(due, l.renewedAt+own)
		}
		if isHeld {
			next = lesser(next, l.deadline)
		}
	}
	// A queued acquire may be granted before the client hears of it, so it needs renewals too.
	for _, p := range s.pending {
		if own := resendWaitTime; p.WaitMs > 0 && !p.isAbandoned {
			if p.TTLMs > 0 {
				own = lesser(own, fromMs(p.TTLMs)/3)
			}
			interval, due = lesser(interval, own), lesser(due, greater(p.since, s.renewedAt)+own)
		}
	}
	patience, isUnanswered := lesser(attemptTime, interval/2), s.triedAt > s.renewedAt
	if isUnanswered {
		due = greater(due, lesser(s.retryAt, s.triedAt+patience))
	}
	if t >= due {
		// The earlier renewal goes on, because a late answer still counts.
		s.triedAt, s.retryAt, due = t, t+patience, t+patience
		spawn(func() {
			if isUnanswered {
				s.client.skipNode(s.shard)
			}
			renew()
		})
	}
	return lesser(due, next)
}

func (s *session) renewInBackground() {
	began := now()
	if s.setAwaited(true) {
		s.reportFailure(newError("NO_QUORUM", "no answer has come yet"), 0)
	}
	err := s.renew(s.ctx, object{}, true)
	s.setAwaited(false)
	switch {
	case err == nil:
		s.client.reportLater(Activity{Kind: Renewed, Duration: now() - began})
		s.mu.Lock()
		s.acknowledgeLocked(1) // Otherwise an idle session's last results would fill a quota.
		s.mu.Unlock()
		s.compare()
	case errors.Is(err, ErrLeaseLost):
		s.end("its session has ended")
	case s.ctx.Err() == nil:
		s.mu.Lock()
		isNewest := began >= s.renewedAt
		if isNewest {
			s.fault, s.retryAt = err.Error(), now()+backoff(s.failures+1)
		}
		s.mu.Unlock()
		notify(s.wake)
		if isNewest {
			s.reportFailure(err, now()-began)
		}
	}
}

func (s *session) setAwaited(isAwaited bool) (was bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	was, s.isAwaited = s.isAwaited, isAwaited
	return was
}

func (s *session) reportFailure(err error, took time.Duration) {
	log := s.client.log.debug
	s.mu.Lock()
	s.failures++
	if s.failures == 1 && len(s.leases) > 0 {
		log = s.client.log.warn
	}
	s.mu.Unlock()
	log("a renewal failed, and is repeated", "shard", s.shard, "error", err)
	s.client.reportLater(Activity{Kind: RenewalFailed, Duration: took, Err: err})
}

func (s *session) renew(ctx context.Context, body object, once bool) error {
	_, _, err := s.renewed(ctx, body, once)
	return err
}

func (s *session) renewed(
	ctx context.Context, body object, once bool,
) (renewal period, sentAt instant, _ error) {
	r := s.request("POST", "/v1/sessions/"+s.id+"/renew", "ttl_ms", body, &renewal)
	r.once = once
	if once {
		r.timeout, r.priority = 10*time.Second, laneless
	}
	if err := s.client.call(ctx, r); err != nil {
		return renewal, 0, err
	}
	s.noteSequences(r)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ttlMs, s.failures, s.fault = renewal.TTLMs, 0, unanswered
	s.renewedAt = greater(s.renewedAt, r.sentAt)
	for _, l := range s.leases {
		l.extendLocked(renewal, r.sentAt)
	}
	return renewal, r.sentAt, nil
}

func (s *session) renewLease(
	ctx context.Context, id string, body object,
) (renewal period, sentAt instant, err error) {
	r := s.request("POST", "/v1/leases/"+id+"/renew", "fencing_token", body, &renewal)
	if isBackground(ctx) {
		r.priority = laneless // The search for lost leases waits behind no caller.
	}
	err = s.client.call(ctx, r)
	return renewal, r.sentAt, err
}
