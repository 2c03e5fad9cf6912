// Elections. An election is a lock whose metadata is the leader's value.

package holdfast

import (
	"context"
	"errors"
	"time"
)

// Close waits this long for the work of leaders to return.
const stopTime = 2 * time.Second

// Leadership is the lease of an election's leader. Release it to resign.
type Leadership struct{ *Lease }

// Proclaim changes the value that readers of the election see.
func (l *Leadership) Proclaim(ctx context.Context, value string) error {
	if err := checkText("the value", value, 1024); err != nil {
		return err
	}
	return l.verify(ctx, object{"metadata": value})
}

// Elect waits until this caller leads the election. Observers then see the value.
func (v *view) Elect(
	ctx context.Context, name, value string, options ...Option,
) (*Leadership, error) {
	options = append([]Option{WithMetadata(value)}, options...)
	t, err := termsOf(v.prefix, []string{name}, options)
	if err != nil {
		return nil, err
	} else if t.Mode != "" || t.Metadata != value {
		return nil, badRequest("an election is exclusive, and its value is its metadata")
	}
	lease, err := v.client.acquire(ctx, v.prefix+name, t)
	if err != nil {
		return nil, err
	}
	return &Leadership{lease}, nil
}

// Lead runs work whenever this caller leads the election, with a context that is cancelled if the
// leadership is lost. After a loss, or an outage, it stands again once the work has returned. It
// returns when ctx ends, or resigns and returns the error of work that ends while it leads.
func (v *view) Lead(
	ctx context.Context, name, value string, work func(context.Context, *Leadership) error,
	options ...Option,
) error {
	if work == nil {
		return badRequest("the work is nil")
	}
	for {
		leadership, err := v.Elect(ctx, name, value, options...)
		isOutage := errors.Is(err, ErrUnavailable) && !errors.Is(err, ErrTLS)
		isPassing := errors.Is(err, ErrLeaseLost) || isOutage
		if err == nil {
			err = leadership.serve(ctx, work)
			isPassing = errors.Is(leadership.Err(), ErrLeaseLost) || leadership.wasTaken.Load()
		}
		if !isPassing {
			return err
		}
		v.client.log.debug("standing again", "election", v.prefix+name, "error", err)
		sleep(ctx, backoffMax)
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
}

// serve runs one term. If the client is closed meanwhile, it frees the lock before it returns.
func (l *Leadership) serve(
	ctx context.Context, work func(context.Context, *Leadership) error,
) error {
	l.isAtWork.Store(true)
	defer func() {
		l.isAtWork.Store(false)
		if c := l.session.client; c.closed.Err() != nil {
			_ = c.Close()                      // This waits for the close that is under way.
			_ = l.session.closeExceptLeaders() // After an error, the lease expires.
		}
	}()
	return l.run(ctx, func(ctx context.Context, _ *Lease) error {
		if err := l.Err(); err != nil {
			return err
		}
		return work(ctx, l)
	})
}

func haveLeader(sessions ...*session) (found bool) {
	for _, s := range sessions {
		s.mu.Lock()
		for _, l := range s.leases {
			found = found || l.isAtWork.Load()
		}
		s.mu.Unlock()
	}
	return found
}

// awaitLeaders gives leaders time to stop. No wait of the closed client may be granted meanwhile.
func awaitLeaders(sessions []*session) {
	if !haveLeader(sessions...) {
		return
	}
	until := now() + stopTime
	ctx, cancel := context.WithTimeout(closing, closeTime)
	defer cancel()
	for _, s := range sessions {
		s.cancelWaits(ctx, func(terms) bool { return true })
	}
	for haveLeader(sessions...) && now() < until {
		time.Sleep(5 * time.Millisecond)
	}
}

// closeExceptLeaders starts no successor beside a leader that is at work. While there is one, the
// session stays open, and only its other leases are freed.
func (s *session) closeExceptLeaders() (err error) {
	if !haveLeader(s) {
		s.closeOnce.Do(func() { err = s.close() })
		return err
	}
	others := map[*Lease]releaseKind{}
	s.mu.Lock()
	for _, l := range s.leases {
		if l.isAtWork.Load() || s.isDetached {
			continue
		}
		others[l] = unfinished
		if l.isFinished {
			others[l] = finished
		}
	}
	s.mu.Unlock()
	ctx, cancel := context.WithTimeout(closing, closeTime)
	defer cancel()
	for l, kind := range others {
		if failure := s.release(ctx, l.grant.ID, l.terms, kind); !isFinal(failure) {
			err = failure
		}
	}
	return err
}
