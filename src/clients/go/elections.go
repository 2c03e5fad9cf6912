// Elections. An election is a lock whose metadata is the leader's value.

package holdfast

import (
	"context"
	"errors"
)

// Leadership is the lease of an election's leader. Release it to resign.
type Leadership struct{ *Lease }

// Proclaim changes the value that readers of the election see. That causes no event, so read the
// new value with Get.
func (l *Leadership) Proclaim(ctx context.Context, value string) error {
	if err := checkText("the value", value, 1024); err != nil {
		return err
	}
	// Proclamations are numbered, so that a delayed retry cannot overwrite a newer value.
	err := l.verify(ctx, object{"metadata": value, "metadata_order": l.proclaims.Add(1)})
	var refused *Error
	if errors.As(err, &refused) &&
		(refused.Code == "BAD_REQUEST" || refused.Code == "UNSUPPORTED_VERSION") {
		// A cluster below feature level 13 refuses metadata_order.
		return l.verify(ctx, object{"metadata": value})
	}
	return err
}

// Elect waits until this caller leads the election. Observers then see the value.
func (v *view) Elect(
	ctx context.Context, name, value string, options ...Option,
) (*Leadership, error) {
	return v.elect(ctx, name, value, noWork, options)
}

func (v *view) elect(
	ctx context.Context, name, value string, work workKind, options []Option,
) (*Leadership, error) {
	options = append([]Option{WithMetadata(value)}, options...)
	t, err := termsOf(v.prefix, []string{name}, options)
	if err != nil {
		return nil, err
	} else if t.Mode != "" || t.Metadata != value {
		return nil, badRequest("an election is exclusive, and its value is its metadata")
	}
	t.work = work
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
		leadership, err := v.elect(ctx, name, value, leaderWork, options)
		isOutage := errors.Is(err, ErrUnavailable) && !errors.Is(err, ErrTLS)
		isPassing := errors.Is(err, ErrLeaseLost) || isOutage || isPaced(err)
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

// serve runs one term.
func (l *Leadership) serve(
	ctx context.Context, work func(context.Context, *Leadership) error,
) error {
	return l.run(ctx, func(ctx context.Context, _ *Lease) error {
		if err := l.Err(); err != nil {
			return err
		}
		return work(ctx, l)
	})
}
