// Cancels the acquires that their callers have left, in the background and many at a time.

package holdfast

import (
	"context"
	"sync"
)

const (
	cancelsMax = 256 // One request cancels at most this many acquires.
	workersMax = 4
)

// chores is a queue that a few goroutines work through.
type chores struct {
	mu       sync.Mutex
	queue    []func() error
	unwanted []terms // These acquires are cancelled before any chore.
	workers  int
}

// later repeats a chore until it succeeds or the session ends.
func (s *session) later(chore func() error) {
	s.chores.mu.Lock()
	defer s.chores.mu.Unlock()
	s.chores.queue = append(s.chores.queue, chore)
	s.addWorkerLocked()
}

func (s *session) cancelLater(p *pending) {
	s.mu.Lock()
	p.isAbandoned = true
	s.endAbandonedLocked(p)
	s.mu.Unlock()
	s.chores.mu.Lock()
	defer s.chores.mu.Unlock()
	s.chores.unwanted = append(s.chores.unwanted, p.terms)
	s.addWorkerLocked()
}

func (s *session) addWorkerLocked() {
	if s.chores.workers < workersMax {
		s.chores.workers++
		s.client.spawn(func() {
			for chore := s.nextChore(); chore != nil; chore = s.nextChore() {
				if !isFinal(chore()) {
					sleep(s.ctx, backoffMax)
					s.later(chore)
				}
			}
		})
	}
}

func (s *session) nextChore() (chore func() error) {
	c := &s.chores
	c.mu.Lock()
	defer c.mu.Unlock()
	switch count := lesser(len(c.unwanted), cancelsMax); {
	case s.ctx.Err() != nil || count+len(c.queue) == 0:
		c.workers--
	case count > 0:
		acquires := c.unwanted[:count]
		c.unwanted, chore = c.unwanted[count:], func() error {
			s.withdrawTogether(acquires)
			return nil
		}
	default:
		chore, c.queue = c.queue[0], c.queue[1:]
	}
	return chore
}

// withdrawTogether releases the granted acquires at the same time, so that they form batches.
func (s *session) withdrawTogether(acquires []terms) {
	var all sync.WaitGroup
	defer all.Wait()
	s.withdrawAll(s.ctx, acquires, func(chore func() error) {
		all.Add(1)
		go func() {
			defer all.Done()
			if !isFinal(chore()) {
				sleep(s.ctx, backoffMax)
				s.later(chore)
			}
		}()
	})
}

// cancellation is the result of one cancel among several.
type cancellation struct {
	grant
	sequenced
	Error *refusal
}

type cancellations struct{ Results []cancellation }

// withdrawAll cancels acquires with one request for each kind of id, and passes what is left to do
// for each to then.
func (s *session) withdrawAll(
	ctx context.Context, acquires []terms, then func(chore func() error),
) {
	var keyed, numbered []terms
	for _, t := range acquires {
		if t.Sequence > 0 {
			numbered = append(numbered, t)
		} else {
			keyed = append(keyed, t)
		}
	}
	for _, kind := range [][]terms{numbered, keyed} {
		results := s.cancelTogether(ctx, kind)
		for at, t := range kind {
			if t := t; len(results) != len(kind) || results[at].Error != nil {
				then(func() error { return s.withdraw(ctx, t) })
			} else if id := results[at].ID; id != "" {
				then(func() error { return s.releaseUnused(ctx, id, t) })
			} else {
				s.settle(t)
			}
		}
	}
}

// cancelTogether returns nil if each must be cancelled alone, as when a proxy refuses the route.
func (s *session) cancelTogether(ctx context.Context, acquires []terms) []cancellation {
	if len(acquires) < 2 {
		return nil
	} else if acquires[0].Sequence > 0 {
		results, _ := s.cancelSequences(ctx, acquires)
		return results
	}
	var keys []string
	var answer cancellations
	for _, t := range acquires {
		keys = append(keys, t.RequestID)
	}
	r := s.request("POST", "/v1/requests/cancel", "results", object{"request_ids": keys}, &answer)
	r.query.Set("shard", s.shard)
	if s.client.call(ctx, r) != nil {
		return nil
	}
	return answer.Results
}

// withdraw makes sure that an acquire is never granted, or releases it if it was.
func (s *session) withdraw(ctx context.Context, t terms) error {
	if t.Sequence > 0 {
		return s.withdrawSequence(ctx, t)
	}
	var result grant
	r := s.request("DELETE", "/v1/requests/"+t.RequestID, "cancelled", nil, &result)
	r.key = t.RequestID
	r.query.Set("shard", s.shard)
	err := s.client.call(ctx, r)
	if err == nil && result.ID != "" {
		return s.releaseUnused(ctx, result.ID, t)
	} else if isFinal(err) {
		s.settle(t)
	}
	return err
}

func (s *session) releaseUnused(ctx context.Context, id string, t terms) (err error) {
	err = s.release(ctx, id, t, unused)
	if isFinal(err) {
		s.settle(t)
	}
	return err
}
