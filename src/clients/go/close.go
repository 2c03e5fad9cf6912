// The steps of Close. Waits end before leases do, so that no release grants one of them.

package holdfast

import (
	"context"
	"errors"
	"sort"
	"sync"
	"sync/atomic"
	"time"
)

const (
	stopTime     = 2 * time.Second // Close waits this long for holders that it has told to stop.
	lookTime     = 5 * time.Millisecond
	closesMax    = 32  // Close works on this many sessions at a time.
	keptNamesMax = 100 // The warning names at most this many locks.
)

// shutdown is the part of a client that closes it.
type shutdown struct {
	closeOnce sync.Once
	stopTime  time.Duration
	isClosing atomic.Bool // Close has begun, so acquires are refused.
	stop      func()      // This ends all other calls, and the goroutines of the sessions.
	// This is closed when Close has cancelled the waits, has given up on that, or has no need to.
	waitsEnded chan struct{}
}

// Close ends all calls, watches and goroutines. It frees no lock that the program still holds, so
// release your leases first:
//
//  1. Acquires and waits fail with ErrClosed, and the work of Lead is told to stop.
//  2. For up to Config.DrainTimeout, other holders go on as usual.
//  3. The leases that are still held become lost. Close renews them for up to 2 s, while it waits
//     for their release, or for the work of WithLock, WithLocks and Lead to return.
//  4. Close warns of the locks that remain. Each stays taken until that happens or it expires.
//
// A holder that calls Close waits for itself for both times. A second call waits for the first, and
// returns nil. After an error, the cluster frees the locks when their leases expire.
func (c *Client) Close() error { return c.close(false) }

// ReleaseAllAndClose is Close for a program whose work has all stopped. It also frees the leases of
// Acquire, Elect and Resume that were not released, even after an earlier Close. The work of
// WithLock, WithLocks and Lead still keeps its lock until it returns.
func (c *Client) ReleaseAllAndClose() error {
	err := c.close(true)
	sessions, _, _ := c.allSessions()
	var kept []*Lease // An earlier Close has kept these leases for the program to release.
	for _, s := range sessions {
		kept = append(kept, s.keptPlainLeases()...)
	}
	var isDown atomic.Bool
	failure := inParallel(kept, 2*batchItemsMax, func(l *Lease) error {
		if isDown.Load() {
			return nil
		}
		err := l.freeAfterClose(nil)
		isDown.CompareAndSwap(false, errors.Is(err, ErrUnavailable))
		return err
	})
	if failure != nil {
		return failure
	}
	return err
}

func (c *Client) close(releasesAll bool) (err error) {
	c.closeOnce.Do(func() {
		c.isClosing.Store(true)
		if c.config.DrainTimeout > 0 {
			c.drain()
		}
		c.mu.Lock()
		c.stop()
		c.mu.Unlock()
		err = c.closeSessions(releasesAll)
		c.goroutines.Wait()
		c.monitor.stop()
		c.interrupt()
		c.activities.flush()
		c.log.lines.flush()
	})
	return err
}

// allSessions also returns the two groups in which the sessions are closed.
func (c *Client) allSessions() (all, further, shared []*session) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, group := range c.sessions {
		for key, o := range group {
			if o.session != nil && key.ttlMs > 0 {
				further = append(further, o.session)
			} else if o.session != nil {
				shared = append(shared, o.session)
			}
		}
	}
	return append(append(all, further...), shared...), further, shared
}

func (c *Client) drain() {
	until := now() + c.config.DrainTimeout
	c.claims.abort()
	sessions, _, _ := c.allSessions()
	go c.endWaits(sessions)
	for _, s := range sessions {
		s.tellLeaders()
	}
	awaitNone(sessions, (*session).hasHolder, until)
}

// hasHolder counts a leader that is still stopping, and a release that is under way.
func (s *session) hasHolder() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.leases {
		if l.checkLocked() == nil || l.isKept || l.isReleasing.Load() {
			return true
		}
	}
	return false
}

// awaitNone needs a condition that stays false for a session once it is.
func awaitNone(sessions []*session, isBusy func(*session) bool, until instant) {
	for _, s := range sessions {
		for isBusy(s) && now() < until {
			time.Sleep(lookTime)
		}
	}
}

func (c *Client) endWaits(sessions []*session) {
	defer close(c.waitsEnded)
	ctx, cancel := context.WithTimeout(closing, closeTime)
	defer cancel()
	_ = inParallel(sessions, closesMax, func(s *session) error {
		s.cancelWaits(ctx, func(terms) bool { return true })
		return nil
	})
}

// closeSessions tells the holders of a closed client, and frees what no work relies on.
func (c *Client) closeSessions(releasesAll bool) error {
	sessions, further, shared := c.allSessions()
	var working []*session
	for _, s := range sessions {
		s.tellAll(releasesAll)
		if s.hasWork() {
			working = append(working, s)
		}
	}
	until := now() + c.stopTime
	c.claims.abort()
	c.interrupt()
	defer renewWhileClosing(working)()
	if isDrained := c.config.DrainTimeout > 0; !isDrained && len(working) > 0 {
		c.endWaits(sessions)
	} else if !isDrained {
		close(c.waitsEnded) // The waits end with their sessions.
	}
	awaitNone(working, (*session).hasWork, until)
	<-c.waitsEnded
	// The close of a shared session would grant the waits of the others.
	err := closeAll(further)
	if failure := closeAll(shared); failure != nil {
		err = failure
	}
	c.warnOfKept(working)
	return err
}

// renewWhileClosing returns a function that ends the renewals and waits for their goroutines.
func renewWhileClosing(working []*session) (stop func()) {
	ctx, cancel := context.WithCancel(closing)
	var goroutines sync.WaitGroup
	spawn := func(work func()) {
		goroutines.Add(1)
		go func() {
			defer goroutines.Done()
			work()
		}()
	}
	for _, s := range working {
		s := s
		spawn(func() { s.renewKept(ctx, spawn) })
	}
	return func() {
		cancel()
		goroutines.Wait()
	}
}

// closeAll gives up on a shard that is down, since each detachable lease has a session of its own.
func closeAll(sessions []*session) error {
	var downShards sync.Map
	return inParallel(sessions, closesMax, func(s *session) error {
		if _, isDown := downShards.Load(s.shard); isDown {
			return nil
		}
		err := s.closeExceptWork()
		if errors.Is(err, ErrUnavailable) {
			downShards.Store(s.shard, true)
		}
		return err
	})
}

func (c *Client) warnOfKept(working []*session) {
	var names []string
	for _, s := range working {
		names = append(names, s.keptNames()...)
	}
	sort.Strings(names)
	if len(names) > 0 {
		c.log.warn(
			"locks were still held at the close, and stay taken until their release or expiry; "+
				"release them before Close, set DrainTimeout, "+
				"or use ReleaseAllAndClose once all work has stopped",
			"locks", names[:lesser(len(names), keptNamesMax)], "count", len(names),
		)
	}
}

// inParallel runs at most limit calls at a time, and returns one of their errors.
func inParallel[T any](items []T, limit int, call func(T) error) (err error) {
	results, running := make(chan error), 0
	for len(items) > 0 || running > 0 {
		if len(items) > 0 && running < limit {
			go func(item T) { results <- call(item) }(items[0])
			items, running = items[1:], running+1
			continue
		}
		if failure := <-results; failure != nil {
			err = failure
		}
		running--
	}
	return err
}
