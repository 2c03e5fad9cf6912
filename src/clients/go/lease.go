// A held lock. A lease that is lost or released never becomes held again.

package holdfast

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

// Mode is the way in which a lock is held.
type Mode string

// The modes of a lock.
const (
	Exclusive Mode = "exclusive"
	Shared    Mode = "shared"
	Semaphore Mode = "semaphore"
)

// period has the cluster times of a grant or renewal, in ms.
type period struct {
	ClusterTime int64 `json:"cluster_time"`
	ExpiresAt   int64 `json:"expires_at"`
	TTLMs       int64 `json:"ttl_ms"`
}

type grant struct {
	period
	ID        string `json:"lease_id"`
	Token     int64  `json:"fencing_token"`
	HoldMsMax int64  `json:"hold_ms_max"`
	Names     []string
	Mode      Mode
	Fencing   string
	Replay    bool
}

// Lease is a held lock, which the client renews until it is released. Goroutines may share it.
type Lease struct {
	session  *session
	claim    *claim
	since    instant // The acquire returned the lease at this time.
	terms    terms
	grant    grant
	wasTaken atomic.Bool // The release has found that the cluster had ended the lease by force.
	// A call of Release is under way, which a drain waits for.
	isReleasing atomic.Bool
	proclaims   atomic.Uint32

	// The session's mutex protects the following fields.
	renewedAt  instant // The acquire, or the newest renewal that succeeded, was sent at this time.
	deadline   instant // The lease counts as lost from this time, which precedes its expiry.
	expiresAt  int64   // The cluster ends the lease at this cluster time, in ms.
	err        error
	done       chan struct{} // It is made when it is first asked for.
	isFinished bool          // The lease was released, and not by ReleaseUnfinished.
	isKept     bool          // Close has told the holder, which has not given the lease up yet.
}

// Token returns the fencing token. Pass it to the guard of whatever you write to.
func (l *Lease) Token() int64 { return l.grant.Token }

// Name returns the full name of the lock, or the first name of a set.
func (l *Lease) Name() string { return l.grant.Names[0] }

// Names returns the names of all locks of the lease.
func (l *Lease) Names() []string { return append([]string(nil), l.grant.Names...) }

// RelativeName returns Name without the prefix of the namespace that returned this lease.
func (l *Lease) RelativeName() string { return l.RelativeNames()[0] }

// RelativeNames returns Names without that prefix.
func (l *Lease) RelativeNames() []string {
	names := l.Names()
	for at, name := range names {
		names[at], _ = relative(l.terms.prefix, name)
	}
	return names
}

// Mode returns the way in which the lock is held.
func (l *Lease) Mode() Mode { return l.grant.Mode }

// Shard returns the name of the shard that granted the lease.
func (l *Lease) Shard() string { return l.session.shard }

// String leaves out the lease's id, with which a reader of a log could release the lock.
func (l *Lease) String() string {
	return fmt.Sprintf("lease on %q with token %d", l.Name(), l.Token())
}

// Err returns nil while the lease is held, and then ErrReleased or an error that matches
// ErrLeaseLost. It reads the clock and sends nothing, so it is right even just after a pause.
func (l *Lease) Err() error {
	l.session.mu.Lock()
	defer l.session.mu.Unlock()
	return l.checkLocked()
}

// Done returns a channel that is closed when the lease is lost or released.
func (l *Lease) Done() <-chan struct{} {
	l.session.mu.Lock()
	defer l.session.mu.Unlock()
	hasEnded := l.checkLocked() != nil
	if l.done == nil {
		l.done = make(chan struct{})
		if hasEnded {
			close(l.done)
		}
	}
	return l.done
}

// OnLost calls f with the reason, in a goroutine of its own, if the lease is or gets lost.
func (l *Lease) OnLost(f func(error)) {
	go func() {
		<-l.Done()
		if f != nil && l.Err() != ErrReleased {
			f(l.Err())
		}
	}()
}

// Verify asks the cluster whether the lease is held, and renews it there. Unlike Err, it notices a
// forced release at once, and then marks the lease as lost.
func (l *Lease) Verify(ctx context.Context) error { return l.verify(ctx, object{}) }

// Remaining returns how long the lease is safe without another renewal.
func (l *Lease) Remaining() time.Duration {
	l.session.mu.Lock()
	defer l.session.mu.Unlock()
	if l.checkLocked() != nil {
		return 0
	}
	return greater(0, l.deadline-now())
}

// Release gives the lock up. It returns an error that matches ErrLeaseLost if the lease was lost
// before. If ctx ends or the cluster cannot be reached, the release goes on in the background. A
// second release does nothing. A lease that Client.Close has ended counts as lost, but its lock is
// freed only by this call, which then takes up to 2 s whatever ctx says.
func (l *Lease) Release(ctx context.Context) error { return l.release(ctx, finished) }

// ReleaseUnfinished is Release for work that may still be under way, so the lock delay follows.
func (l *Lease) ReleaseUnfinished(ctx context.Context) error { return l.release(ctx, unfinished) }

func (l *Lease) release(ctx context.Context, kind releaseKind) error {
	err := l.releaseIfHeld(ctx, kind)
	if err != nil && l.terms.work == noWork {
		_ = l.freeAfterClose(err) // WithLock and Lead free their lock when the work returns.
	}
	return err
}

func (l *Lease) releaseIfHeld(ctx context.Context, kind releaseKind) error {
	s := l.session
	s.mu.Lock()
	err := l.checkLocked()
	if err == nil {
		l.isFinished = kind == finished
		l.endLocked(ErrReleased)
		l.isReleasing.Store(true)
		defer l.isReleasing.Store(false)
	}
	s.mu.Unlock()
	if err == ErrReleased {
		return nil
	} else if err != nil {
		return err
	}
	if config := &s.client.config; config.OnActivity != nil {
		config.report(Activity{Kind: Released, Name: l.Name(), Lease: l, Duration: now() - l.since})
	}
	err = s.release(ctx, l.grant.ID, l.terms, kind)
	switch cause := refusalOf(err).Cause; {
	case cause == "expired" || cause == "session_expired" || cause == "max_hold":
		return nil // The work ended before the safe deadline, so a later expiry did not affect it.
	case errors.Is(err, ErrLeaseLost):
		l.wasTaken.Store(true)
	case err != nil:
		s.releaseLater(l.grant.ID, l.terms, kind)
	}
	return err
}

// verify renews this lease alone, and marks it as lost if the cluster has ended it.
func (l *Lease) verify(ctx context.Context, body object) error {
	if err := l.Err(); err != nil {
		return err
	}
	_, _, err := l.session.renewLease(ctx, l.grant.ID, body)
	if errors.Is(err, ErrLeaseLost) {
		l.session.mu.Lock()
		defer l.session.mu.Unlock()
		l.loseLocked("STALE_LEASE", "the cluster has ended it as "+refusalOf(err).Cause)
	}
	return err
}

func (l *Lease) checkLocked() error {
	if l.err == nil && now() >= l.deadline {
		reason := "it was not renewed in time (" + l.session.fault + ")"
		if l.limited(l.expiresAt+1) == l.expiresAt {
			reason = "it reached its maximum hold"
		}
		l.loseLocked("LEASE_EXPIRED", reason)
	}
	return l.err
}

func (l *Lease) limited(expiresAt int64) int64 {
	if l.grant.HoldMsMax == 0 {
		return expiresAt
	}
	return lesser(expiresAt, l.grant.ClusterTime+l.grant.HoldMsMax)
}

// extendLocked applies a renewal of the session. It revives no lease, here or in the cluster.
func (l *Lease) extendLocked(renewal period, sentAt instant) {
	at := renewal.ClusterTime
	expiresAt := l.limited(lesser(renewal.ExpiresAt, at+l.grant.TTLMs))
	l.renewedAt = greater(l.renewedAt, sentAt)
	if l.checkLocked() == nil && at < l.expiresAt && l.expiresAt < expiresAt {
		l.expiresAt = expiresAt
		l.deadline = greater(l.deadline, safeDeadline(sentAt, expiresAt-at))
	}
}

func (l *Lease) loseLocked(code, reason string) {
	if l.err == nil {
		l.endLocked(newError(code, "the %v is lost: %s", l, reason))
		if !l.isKept {
			l.session.releaseLater(l.grant.ID, l.terms, unfinished)
		}
		c := l.session.client
		loss := Activity{Lost, l.Name(), l, now() - l.since, l.err}
		if reason != closedReason { // Close warns once, of the locks that stay taken.
			c.log.warn("a lease is lost", "lock", loss.Name, "token", l.Token(), "error", loss.Err)
		}
		go c.config.report(loss)
	}
}

func (l *Lease) endLocked(err error) {
	if l.err == nil {
		l.err = err
		if l.done != nil {
			close(l.done)
		}
		l.session.client.claims.remove(l.claim)
	}
}
