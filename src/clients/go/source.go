// Asks a source of credentials in another goroutine. While it blocks or fails, its last value
// stays. Requests share a call that is under way.

package holdfast

import (
	"errors"
	"sync"
	"time"
)

const (
	sourceBlockedTime = time.Second // A call of this age is worth a warning.
	// A call may never return, so another starts after each timeout, until this many are blocked.
	sourceCallsMax = 4
	sourceSlowTime = 100 * time.Millisecond // Requests wait for a call until it is this old.
)

type source[T comparable] struct {
	what    string
	timeout time.Duration
	log     *queuedLog

	mu    sync.Mutex
	value T
	done  chan struct{} // The newest call closes this. It is nil after that.
	began instant
	calls int
}

// last returns the last good value.
func (s *source[T]) last() T {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.value
}

// get fails, or waits for long, only while there has never been a value.
func (s *source[T]) get(ask func() (T, error)) (none T, _ error) {
	if s.last() == none {
		return s.keep(ask())
	}
	done, began := s.call(ask)
	if age := now() - began; age >= sourceBlockedTime {
		s.warn("blocks", errors.New("its source does not return"))
	} else if age < sourceSlowTime {
		timer := time.NewTimer(sourceSlowTime - age)
		defer timer.Stop()
		select {
		case <-done:
		case <-timer.C:
		}
	}
	return s.last(), nil
}

func (s *source[T]) keep(value T, err error) (T, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		s.value = value
	}
	return value, err
}

func (s *source[T]) call(ask func() (T, error)) (<-chan struct{}, instant) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.done == nil || (now()-s.began >= s.timeout && s.calls < sourceCallsMax) {
		s.done, s.began = make(chan struct{}), now()
		s.calls++
		go s.run(ask, s.done)
	}
	return s.done, s.began
}

func (s *source[T]) run(ask func() (T, error), done chan struct{}) {
	if _, err := s.keep(ask()); err != nil {
		s.warn("fails", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls--
	if s.done == done {
		s.done = nil
	}
	close(done)
}

func (s *source[T]) warn(kind string, err error) {
	const message = "a credential cannot be reloaded, so the former one stays"
	s.log.warnRarely(s.what, []string{kind}, message, "credential", s.what, "error", err)
}
