// The calls that take and read locks, for a client and for its namespaces.

package holdfast

import (
	"context"
	"strings"
)

// Namespace has the locks under a prefix. Arguments, reads and events have relative names, while
// Lease.Name, errors and the cluster have the full ones. It ends with its client, and it is not
// access control.
type Namespace struct{ view }

type view struct {
	client *Client
	prefix string
}

// Namespace returns a view that puts prefix before every name, with no separator. If that is not
// valid in a name, every call of the view fails with ErrBadRequest.
func (v *view) Namespace(prefix string) *Namespace {
	return &Namespace{view{v.client, v.prefix + prefix}}
}

// Prefix returns what is put before every name. It is empty for a client.
func (v *view) Prefix() string { return v.prefix }

// relative leaves a name outside the namespace as it is. The lock whose name is the prefix itself
// has no relative name, and so is outside.
func relative(prefix, name string) (_ string, isInside bool) {
	if prefix != "" && (name == prefix || !strings.HasPrefix(name, prefix)) {
		return name, false
	}
	return name[len(prefix):], true
}

// Acquire takes a lock. It waits in the lock's queue until ctx ends, or for the time of WithWait.
// ctx limits only this call: the lease lasts until it is released or lost. It fails with
// ErrDeadlock if it would wait for ever, because ctx is that of a lease on the same lock.
func (v *view) Acquire(ctx context.Context, name string, options ...Option) (*Lease, error) {
	return v.AcquireAll(ctx, []string{name}, options...)
}

// TryAcquire takes a lock, or fails with ErrLockBusy if that would mean waiting.
func (v *view) TryAcquire(ctx context.Context, name string, options ...Option) (*Lease, error) {
	return v.Acquire(ctx, name, append(append([]Option{}, options...), WithWait(0))...)
}

// AcquireAll takes up to 64 locks of one shard at once, under one lease. The names must be
// distinct, and have at most 30,000 bytes in all.
func (v *view) AcquireAll(
	ctx context.Context, names []string, options ...Option,
) (*Lease, error) {
	t, err := termsOf(v.prefix, names, options)
	if err != nil {
		return nil, err
	}
	return v.client.acquire(ctx, v.prefix+names[0], t)
}

// WithLock runs work under a lock, with a context that is cancelled if the lease is lost. It
// releases the lock afterwards, even after a panic or when ctx has ended. It returns the error of
// work. If the lease was lost, the result also matches ErrLeaseLost, and Error.WorkReturned says
// whether work had succeeded. Client.Close does not release the lock while work runs.
func (v *view) WithLock(
	ctx context.Context, name string, work func(context.Context, *Lease) error, options ...Option,
) error {
	return v.WithLocks(ctx, []string{name}, work, options...)
}

// WithLocks is WithLock for a set of locks.
func (v *view) WithLocks(
	ctx context.Context, names []string, work func(context.Context, *Lease) error,
	options ...Option,
) error {
	if work == nil {
		return badRequest("the work is nil")
	}
	t, err := termsOf(v.prefix, names, options)
	if err != nil {
		return err
	}
	t.work = blockWork
	lease, err := v.client.acquire(ctx, v.prefix+names[0], t)
	if err != nil {
		return err
	}
	return lease.run(ctx, work)
}

// Holder is a lease as readers of the lock see it.
type Holder struct {
	Token    int64 `json:"fencing_token"`
	Metadata string
}

// LockState is a lock at the time of a read.
type LockState struct {
	Name    string
	Mode    Mode     // Mode is empty for a free lock.
	Holder  *Holder  // Holder is the oldest holder, or nil.
	Holders []Holder // Holders has at most 100, and none in the snapshot of a prefix.
	Waiters int
}

// Get reads a lock's holders and the length of its queue. The read is linearizable.
func (v *view) Get(ctx context.Context, name string) (state LockState, err error) {
	var shard string
	if err = checkName(v.prefix, name); err == nil {
		shard, err = v.client.shardOf(ctx, v.prefix+name)
	}
	if err == nil {
		err = v.client.read(ctx, shard, "/v1/locks/"+segment(v.prefix+name), nil, "holders", &state)
		state.Name, _ = relative(v.prefix, state.Name)
	}
	return state, err
}
