// Takes the acquires of a session to their results. All its waits share one stream.
//
// A node answers "queued" at once, and the stream later has the result. A stream has only the
// results from its first message on, so an acquire that was sent before that is sent again.

package holdfast

import (
	"context"
	"errors"
	"time"
)

// A wait whose end is this late is sent again, to find out what became of it.
const overdueTime = time.Second

// The stream is dead after this silence, since a node reports progress every two seconds.
var waitSilenceTime = 5 * time.Second

// pending is an acquire that may yet be granted.
type pending struct {
	terms
	claim     *claim
	isBehind  bool    // This client has an earlier claim to one of its names.
	since     instant // The acquire was first sent at this time.
	isRefused bool    // The cluster has said that it will not be granted.

	// The session's mutex protects the following fields.
	wake                  chan struct{} // It is made when the acquire is first queued.
	number                number
	isWithdrawn           bool // It is being cancelled under its present id.
	isQueued, isAbandoned bool
	result                *waitResult
	waitingAt             instant // A request that was sent at this time found it still waiting.
}

// waitResult is the stream's message about a wait.
type waitResult struct {
	grant
	RequestID string `json:"request_id"`
	Sequence  int64
	Error     *refusal
}

// waits is the part of a session that follows its stream. The session's mutex protects it.
type waits struct {
	isFollowing bool
	// The stream may lack the result of an acquire that was last sent before this.
	resendBefore instant
}

// decide fills in the grant, or returns the reason why there is none.
func (s *session) decide(ctx context.Context, r *request, p *pending, g *grant) error {
	body := s.attachBody(ctx, r, p)
	for wasQueued := false; ; wasQueued = wasQueued || r.isQueued {
		if result := s.resultOf(p); result != nil {
			return p.accept(result, g)
		}
		err := s.sendAcquire(ctx, r, p, body)
		switch {
		case err != nil && !body.AcceptsHoldMax && refusalOf(err).Field == "accepts_hold_max":
			body.AcceptsHoldMax = true // That refusal is not stored, so the sequence stays.
		case err != nil || !r.isQueued:
			p.isRefused = errors.Is(err, ErrLockBusy)
			return err
		case wasQueued && r.sentAt > r.waitUntil+overdueTime:
			// The cluster's time stands still without a leader, but the caller's does not.
			return waitTimeout()
		default:
			if err := s.wait(ctx, r, p); err != nil {
				return err
			}
		}
	}
}

// attachBody gives the request a copy of the terms, which its attempts then adjust.
func (s *session) attachBody(ctx context.Context, r *request, p *pending) *terms {
	body := p.terms
	r.body = &body
	// The time without a lane counts toward the wait. After this, every attempt must have the same
	// wait.
	r.onFirstSend = func(at instant) {
		body.WaitMs = lesser(p.WaitMs, greater(1, toMs(r.waitUntil-at)))
	}
	r.onFault = func(_ string, fault *Error) {
		if fault.refusal.Reason == "paused" {
			body.Within = closestName(ctx, p.claim.names[0])
		}
		if r.sequence > 0 {
			s.onSequenceFault(r, p, &body, fault.refusal)
		}
	}
	if s.takesSequences.Load() {
		r.onSend = func(isFirst bool, singles int) { s.number(r, p, &body, isFirst, singles) }
	}
	return &body
}

// resultOf returns the stream's result, if any.
func (s *session) resultOf(p *pending) *waitResult {
	s.mu.Lock()
	defer s.mu.Unlock()
	return p.result
}

// sendAcquire sends or repeats the request, and notes when it was found still waiting.
func (s *session) sendAcquire(ctx context.Context, r *request, p *pending, body *terms) error {
	body.AnswerQueued, r.isQueued = p.WaitMs > 0, false
	err := s.client.call(ctx, r)
	s.afterSequenceCall(r, p, body, err)
	if err == nil && r.isQueued {
		s.mu.Lock()
		p.waitingAt = r.calledAt
		s.mu.Unlock()
	}
	return err
}

// waitTimeout is the error of a wait that the client has ended by its own clock.
func waitTimeout() *Error {
	timeout := refusal{Code: "WAIT_TIMEOUT", Message: "the wait timed out", Outcome: "none"}
	return timeout.toError()
}

func (p *pending) accept(result *waitResult, g *grant) error {
	if result.Error != nil {
		p.isRefused = true
		return result.Error.toError()
	}
	*g = result.grant
	g.Names, g.Mode = p.claim.names, p.Mode
	if g.Mode == "" {
		g.Mode = Exclusive
	}
	return nil
}

// wait returns nil when the acquire has its result, or must be sent again.
func (s *session) wait(ctx context.Context, r *request, p *pending) error {
	p.claim.place()
	p.claim.setWaiting(&s.client.lanes, true)
	for until := greater(r.waitUntil, r.sentAt) + overdueTime; ; await(ctx, s.ctx, p.wake, until) {
		s.mu.Lock()
		p.isQueued = true
		if p.wake == nil {
			p.wake = make(chan struct{}, 1)
		}
		if !s.isFollowing {
			s.isFollowing = true
			s.client.spawn(s.follow)
		}
		hasResult, isUnsure := p.result != nil, r.sentAt < s.resendBefore
		s.mu.Unlock()
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case !hasResult && s.ctx.Err() != nil:
			ended := refusal{Code: "SESSION_EXPIRED", Message: "the session of the wait has ended"}
			return ended.toError()
		case hasResult || isUnsure || now() >= until:
			return nil
		}
	}
}

func (s *session) resendLocked() {
	s.resendBefore = now()
	for _, p := range s.pending {
		notify(p.wake)
	}
}

// follow keeps a stream open for as long as a wait needs it.
func (s *session) follow() {
	for failures, downSince := 0, now(); ; failures++ {
		began := now()
		hasWorked, err := s.readResults()
		code := refusalOf(err).Code
		if s.ctx.Err() != nil {
			return
		}
		s.client.log.debug("the stream of a session has ended", "error", err)
		if code == "SESSION_EXPIRED" {
			s.end("its session has ended")
			return
		} else if hasWorked {
			downSince = now()
			if downSince-began > waitSilenceTime {
				failures = 0
			}
		}
		if !s.afterStream(err, downSince) {
			return
		}
		sleep(s.ctx, backoff(failures))
	}
}

// afterStream lets the waits go on without the stream that has ended with this error, and says
// whether one of them needs another. No stream has worked since downSince.
func (s *session) afterStream(err error, downSince instant) (isNeeded bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	// Without a stream, a wait still gets its result in a replay.
	isDue := now()-greater(downSince, s.resendBefore) >= resendWaitTime
	if isDue || isReplaced(err) {
		s.resendLocked()
	}
	for _, p := range s.pending {
		isNeeded = isNeeded || p.isQueued
	}
	s.isFollowing = isNeeded
	return isNeeded
}

// readResults reads one stream to its end.
func (s *session) readResults() (hasWorked bool, _ error) {
	r := s.request("GET", "/v1/sessions/"+s.id+"/watch", eventStream, nil, nil)
	r.timeout = resendWaitTime
	results, err := s.client.openStream(s.ctx, r)
	if err != nil {
		return false, err
	}
	defer results.close()
	for ; ; hasWorked = true {
		result := &waitResult{}
		kind, err := results.next(waitSilenceTime, result)
		if err != nil {
			if s.ctx.Err() == nil {
				results.avoidNode()
			}
			return hasWorked, err
		}
		s.mu.Lock()
		if !hasWorked {
			s.resendLocked()
		}
		p := s.pending[result.RequestID]
		if result.Sequence > 0 {
			p = s.window.find(result.Sequence)
		}
		if kind == "result" && p != nil {
			p.result = result
			s.endAbandonedLocked(p)
			notify(p.wake)
		}
		s.mu.Unlock()
	}
}
