// Runs the work of WithLock and Lead, and keeps the locks of all holders when the client is closed.
//
// Invariants:
//   - A lease belongs to the program from the moment of its adoption, and a closing client adopts
//     none. So Close sees every lease under which work has begun or will begin.
//   - s.kept is the number of leases of s with isKept. Such a lease is never released, and s is not
//     closed while s.kept > 0.
//   - Only the program ends isKept: its work returns, or it releases a plain lease, which is one
//     with noWork. ReleaseAllAndClose is the release of all plain leases.
//
// For example, work has read a balance of 100 when Close tells it to stop. It does not look at its
// context, and writes 110. If Close had freed the lock, a rival could have read 100 too, and one
// deposit would vanish. So the lease counts as lost here, but stays held in the cluster until the
// program gives it up or it expires.

package holdfast

import (
	"context"
	"errors"
	"sync"
)

// workKind says what runs under a lease.
type workKind uint8

const (
	noWork     workKind = iota // The client does not see what the holder does.
	blockWork                  // This work ends by itself, so a drain waits without telling it.
	leaderWork                 // This work ends only when it is told.
)

const closedReason = "the client was closed"

// keeping is the part of a session that outlasts Close. The session's mutex protects it.
type keeping struct {
	kept   int
	isTold bool // Close has ended all leases, so kept can only fall.

	closeOnce sync.Once // Close and the last work to return both try to close the session.
	closeErr  error     // Read this only after closeOnce.
}

// run does work under the lease, and then releases it, also after a panic or runtime.Goexit.
func (l *Lease) run(ctx context.Context, work func(context.Context, *Lease) error) (err error) {
	ctx, cancel := l.Context(ctx)
	defer func() {
		cancel()
		failure := l.Release(context.Background())
		if failure == nil {
			return
		}
		_ = l.freeAfterClose(failure)
		var lost *Error
		if errors.As(failure, &lost) && lost.Is(ErrLeaseLost) && !errors.Is(err, ErrLeaseLost) {
			both := *lost
			both.wrapped, both.WorkReturned = err, err == nil
			if err != nil {
				both.Message += "; the work failed: " + err.Error()
			}
			err = &both
		}
	}()
	if l.session.client.isClosing.Load() && l.Err() != nil {
		return l.Err()
	}
	if err = work(ctx, l); err != nil {
		return withoutOtherWork(err)
	}
	return nil
}

// withoutOtherWork hides that the work of another block has returned nil, because this one has not.
// The caller of that block keeps the original.
func withoutOtherWork(err error) error {
	var other *Error
	if !errors.As(err, &other) || !other.WorkReturned {
		return err
	}
	own := *other
	own.wrapped, own.WorkReturned = err, false
	own.Message = "the work failed: " + err.Error()
	return &own
}

// keepLocked tells the holder of a lease to stop, and leaves the release to it.
func (l *Lease) keepLocked() {
	if l.err == nil {
		l.isKept = true
		l.session.kept++
		l.loseLocked("SESSION_EXPIRED", closedReason)
	}
}

func (s *session) tellLeaders() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.leases {
		if l.terms.work == leaderWork {
			l.keepLocked()
		}
	}
}

// tellAll ends all leases. The client is closed, so none is released in the background.
func (s *session) tellAll(releasesAll bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isTold = true
	for _, l := range s.leases {
		if l.terms.work != noWork || !releasesAll {
			l.keepLocked()
		} else {
			l.loseLocked("SESSION_EXPIRED", closedReason)
		}
	}
}

func (s *session) hasWork() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.kept > 0
}

// freeAfterClose frees a lock that the program has given up, if Close is why its release failed.
// After an error, the lease expires. It does not wait for Close, which may be waiting for the work
// that encloses this one.
func (l *Lease) freeAfterClose(failure error) (err error) {
	s, c := l.session, l.session.client
	s.mu.Lock()
	wasKept, kind := l.isKept, l.releaseKindLocked()
	if wasKept {
		l.isKept = false
		s.kept--
	}
	if s.kept < 0 {
		panic("holdfast: a kept lease must be given up only once")
	}
	isLast := wasKept && s.kept == 0 && s.isTold
	s.mu.Unlock()
	if !wasKept && failure != ErrClosed {
		return nil
	}
	<-c.waitsEnded
	ctx, cancel := context.WithTimeout(closing, closeTime)
	defer cancel()
	if isLast {
		err = s.closeAfterWork()
	} else {
		err = s.release(ctx, l.grant.ID, l.terms, kind)
	}
	c.monitor.stopIfIdle()
	if isFinal(err) {
		return nil
	}
	return err
}

func (l *Lease) releaseKindLocked() releaseKind {
	if l.isFinished {
		return finished
	}
	return unfinished
}

func (s *session) closeAfterWork() error {
	s.closeOnce.Do(func() { s.closeErr = s.close() })
	return s.closeErr
}

// renewKept takes over the renewals of a closed client, until the work has returned or ctx ends.
func (s *session) renewKept(ctx context.Context, spawn func(func())) {
	for ctx.Err() == nil && s.hasWork() {
		s.mu.Lock()
		next := s.tickLocked(now(), spawn, func() { _ = s.renew(ctx, object{}, true) })
		s.mu.Unlock()
		sleep(ctx, next-now())
	}
}

// closeExceptWork closes the session. If work is left in it, it frees only what is not kept.
func (s *session) closeExceptWork() error {
	if !s.hasWork() {
		return s.closeAfterWork()
	}
	var others []*Lease
	kinds := map[*Lease]releaseKind{}
	s.mu.Lock()
	for _, l := range s.leases {
		if !l.isKept {
			others, kinds[l] = append(others, l), l.releaseKindLocked()
		}
	}
	s.mu.Unlock()
	ctx, cancel := context.WithTimeout(closing, closeTime)
	defer cancel()
	s.cancelWaits(ctx, func(terms) bool { return true })
	// Releases that overlap form batches.
	return inParallel(others, 2*batchItemsMax, func(l *Lease) error {
		if err := s.release(ctx, l.grant.ID, l.terms, kinds[l]); !isFinal(err) {
			return err
		}
		return nil
	})
}

func (s *session) keptPlainLeases() (leases []*Lease) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.leases {
		if l.isKept && l.terms.work == noWork {
			leases = append(leases, l)
		}
	}
	return leases
}

func (s *session) keptNames() (names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.leases {
		if l.isKept {
			names = append(names, l.grant.Names...)
		}
	}
	return names
}
