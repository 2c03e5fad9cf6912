// Asks a source of credentials. While it fails, its last value stays. A caller's request asks in
// its own goroutine. Background requests share a call in another one, and go on with the last
// value if it blocks.

package holdfast

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

const (
	sourceBlockedTime = time.Second // A call of this age is worth a warning.
	// A call may never return, so another starts after each timeout, until this many are blocked.
	sourceCallsMax = 4
	sourceSlowTime = 100 * time.Millisecond // Requests wait for a call until it is this old.
)

type backgroundKey struct{}

// backgroundRoot is the ancestor of the contexts of the client's own requests.
var backgroundRoot = context.WithValue(context.Background(), backgroundKey{}, true)

func isBackground(ctx context.Context) bool { return ctx.Value(backgroundKey{}) != nil }

type sourceCall[T any] struct {
	began instant
	done  chan struct{}
	value T // Read this only after done is closed.
}

type source[T comparable] struct {
	what    string
	timeout time.Duration
	log     *queuedLog

	mu     sync.Mutex
	value  T
	newest *sourceCall[T] // This is nil once the call has returned.
	calls  int
}

// last returns the last good value.
func (s *source[T]) last() T {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.value
}

// get fails only while there has never been a value.
func (s *source[T]) get(isBounded bool, ask func() (T, error)) (none T, _ error) {
	if !isBounded || s.last() == none {
		return s.keep(ask())
	}
	call := s.call(ask)
	if age := now() - call.began; age >= sourceBlockedTime {
		s.warn("blocks", errors.New("its source does not return"))
	} else if age < sourceSlowTime {
		timer := time.NewTimer(sourceSlowTime - age)
		defer timer.Stop()
		select {
		case <-call.done:
			return call.value, nil
		case <-timer.C:
		}
	}
	return s.last(), nil
}

func (s *source[T]) keep(value T, err error) (none T, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		s.value = value
	} else if s.value == none {
		return none, err
	} else if !errors.Is(err, context.Canceled) {
		s.warn("fails", err)
	}
	return s.value, nil
}

func (s *source[T]) call(ask func() (T, error)) *sourceCall[T] {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.newest == nil || (now()-s.newest.began >= s.timeout && s.calls < sourceCallsMax) {
		s.newest = &sourceCall[T]{began: now(), done: make(chan struct{}), value: s.value}
		s.calls++
		go s.run(ask, s.newest)
	}
	return s.newest
}

func (s *source[T]) run(ask func() (T, error), call *sourceCall[T]) {
	defer func() {
		if cause := recover(); cause != nil { // The program cannot recover in this goroutine.
			s.warn("fails", fmt.Errorf("panic: %v", cause))
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.calls--
		if s.newest == call {
			s.newest = nil
		}
		close(call.done)
	}()
	call.value, _ = s.keep(ask())
}

func (s *source[T]) warn(kind string, err error) {
	const message = "a credential cannot be reloaded, so the former one stays"
	s.log.warnRarely(s.what, []string{kind}, message, "credential", s.what, "error", err)
}
