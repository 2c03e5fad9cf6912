// Sends an acquire under its session's next sequence, for which the nodes store a result only until
// it is acknowledged.
//
// Invariant: an acquire that is in doubt never changes its id. For example, its answer is lost, and
// its retry finds the window full. Under a free-form id it could run twice, so it keeps its
// sequence. An acquire that is in no doubt takes a free-form id whenever a sequence would delay it:
// while the window is full, and during a move of its lock.

package holdfast

import (
	"bytes"
	"context"
)

const (
	sequencesHeader = "Holdfast-Sequences"
	// Each item of a batch but the first acknowledges at most this many single numbers.
	itemSinglesMax = 2
)

// noteSequences reads the answer that has opened or renewed the session. A detachable lease's
// session has only one acquire, and its secret leaves the process.
func (s *session) noteSequences(r *request) {
	isWanted := s.client.config.Sequences && s.own == ""
	s.takesSequences.Store(isWanted && r.header.Get(sequencesHeader) != "")
}

// number runs just before each attempt. Lanes reorder calls, and a call may leave before it is
// sent, so no number is taken earlier.
func (s *session) number(r *request, p *pending, body *terms, isFirst bool, singles int) {
	if r.sequence == 0 && !(isFirst && s.takesSequences.Load()) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.sequence == 0 {
		if p.isWithdrawn || !s.window.take(p, singles) {
			return
		}
		p.Sequence, r.sequence, r.key = p.number.value, p.number.value, s.id
		// The fast path of the nodes takes no acquire that has accepts_hold_max.
		body.Sequence, body.RequestID, body.AcceptsHoldMax = p.Sequence, "", false
	}
	s.window.onCarried(body.Acknowledged, false)
	body.Acknowledged = s.window.acknowledge(singles)
}

// onSequenceFault takes account of an attempt that is about to be repeated.
func (s *session) onSequenceFault(r *request, p *pending, body *terms, fault refusal) {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.drainLocked()
	s.window.onCarried(body.Acknowledged, fault.hasAcknowledged())
	body.Acknowledged = nil
	switch {
	case fault.isOfWindow():
		s.window.shrink(r.sequence, fault.hasAcknowledged())
		s.acknowledgeLocked(0)
	case fault.Code != "SHARD_MOVING":
		return
	}
	if r.isInDoubt || p.isWithdrawn {
		return
	}
	s.window.reach(&p.number, numberSettled)
	p.Sequence, r.sequence, r.key = 0, 0, p.RequestID
	body.Sequence, body.RequestID, body.AcceptsHoldMax = 0, p.RequestID, true
}

// afterSequenceCall takes account of the last attempt of a call.
func (s *session) afterSequenceCall(r *request, p *pending, body *terms, err error) {
	if len(body.Acknowledged) > 0 || r.isQueued {
		s.mu.Lock()
		defer s.mu.Unlock()
		fault := refusalOf(err)
		s.window.onCarried(body.Acknowledged, err == nil || fault.hasAcknowledged())
		if r.isQueued {
			s.window.reach(&p.number, numberQueued)
		}
		s.drainLocked()
	}
	body.Acknowledged = nil
}

// hasAcknowledged is true if the request was in the log, and its acknowledgements were valid.
func (r *refusal) hasAcknowledged() bool {
	return r.ClusterTime != nil && r.Field != "acknowledged"
}

// isOfWindow is true if the cluster's sessionWindow is below that of the client.
func (r *refusal) isOfWindow() bool {
	return r.Field == "acknowledged" || (r.Code == "LIMIT" && r.Field == "sequence")
}

// toSequenceError is toError for a request about sequences. It makes a refusal of the window
// temporary, because a retry carries other acknowledgements and may succeed.
func (r *refusal) toSequenceError() *Error {
	e := r.toError()
	if r.isOfWindow() {
		e.Code = "NO_QUORUM"
	}
	return e
}

// hasSequence says whether the text has the member "sequence" with this value.
func hasSequence(text []byte, sequence int64) bool {
	name := []byte(`"sequence"`)
	// A lock may have that name too, but no colon follows a value.
	for at := bytes.LastIndex(text, name); at > 0; at = bytes.LastIndex(text[:at], name) {
		p := fastText{text: text, at: at + len(name)}
		p.skipSpaces()
		if text[at-1] != '\\' && p.take(':') {
			var found int64
			p.skipSpaces()
			return p.number(&found) && found == sequence
		}
	}
	return false
}

// cancelSequences returns a result for each acquire, unless the whole request has failed.
func (s *session) cancelSequences(ctx context.Context, acquires []terms) ([]cancellation, error) {
	var sequences []int64
	var answer cancellations
	for _, t := range acquires {
		sequences = append(sequences, t.Sequence)
	}
	body := object{"sequences": sequences}
	r := s.request("POST", "/v1/sessions/"+s.id+"/cancel", "results", body, &answer)
	r.cancelsSequences = true
	if err := s.client.call(ctx, r); err != nil {
		return nil, err
	}
	isOwn := len(answer.Results) == len(acquires)
	for at := 0; isOwn && at < len(acquires); at++ {
		named := answer.Results[at].sequenced
		if refused := answer.Results[at].Error; refused != nil {
			named = refused.sequenced
		}
		isUnnamed := named.Sequence == 0 && answer.Results[at].Error != nil
		isOwn = isUnnamed || named == sequenced{sequences[at], s.id}
	}
	if !isOwn {
		return nil, newError("NO_QUORUM", "the answer is that of another cancel")
	}
	return answer.Results, nil
}

// fault returns the error of a lone cancel that another attempt or node may get past. If several
// fail, each is sent alone.
func (c *cancellations) fault() *Error {
	if len(c.Results) != 1 || c.Results[0].Error == nil {
		return nil
	} else if e := c.Results[0].Error.toError(); e.isTemporary() || e.Is(ErrUnauthenticated) {
		c.Results = nil // The next answer must not inherit this error.
		return e
	}
	return nil
}

// sequenced is what the answer to a request with a sequence repeats.
type sequenced struct {
	Sequence  int64
	SessionID string `json:"session_id"`
}

// endAbandonedLocked uses the stream's result for a wait that its caller has left, since a proxy
// may block the cancel. No caller can get that lease any more.
func (s *session) endAbandonedLocked(p *pending) {
	if t, result := p.terms, p.result; !p.isAbandoned || t.Sequence == 0 || result == nil {
		return
	} else if result.Error != nil {
		s.settleLocked(t.RequestID)
	} else {
		s.later(func() error { return s.releaseUnused(s.ctx, result.ID, t) })
	}
}

// withdrawSequence is withdraw for an acquire that has a sequence. Only the cluster's word settles
// it, because it must not be acknowledged while it may be pending.
func (s *session) withdrawSequence(ctx context.Context, t terms) error {
	s.mu.Lock()
	isSettled := s.pending[t.RequestID] == nil
	s.mu.Unlock()
	if isSettled {
		return nil
	}
	results, err := s.cancelSequences(ctx, []terms{t})
	if err != nil {
		return err
	} else if refused := results[0].Error; refused == nil && results[0].ID != "" {
		return s.releaseUnused(ctx, results[0].ID, t)
	} else if refused != nil && refused.Code != "SESSION_EXPIRED" &&
		refused.Code != "REQUEST_FORGOTTEN" {
		return refused.toError()
	}
	s.settle(t)
	return nil
}
