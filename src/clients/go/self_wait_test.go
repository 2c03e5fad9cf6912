// Acquires under the context of a lease on the same lock.

package holdfast_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"holdfast"
	"holdfast/holdfasttest"
)

type options = []holdfast.Option

// detached is context.WithoutCancel, which Go 1.19 lacks.
type detached struct{ context.Context }

func (detached) Deadline() (time.Time, bool) { return time.Time{}, false }

func (detached) Done() <-chan struct{} { return nil }

func (detached) Err() error { return nil }

var errQueued = errors.New("the acquire is in the queue")

// nesting has a lease on "n/a", and the context of its work.
type nesting struct {
	t      *testing.T
	node   *holdfasttest.Node
	client *holdfast.Client
	ctx    context.Context
}

func nest(t *testing.T, outer options, work func(nesting)) {
	node := holdfasttest.New(t)
	client := node.Client()
	run := func(ctx context.Context, _ *holdfast.Lease) error {
		work(nesting{t, node, client, ctx})
		return nil
	}
	if err := client.WithLock(context.Background(), "n/a", run, outer...); err != nil {
		t.Fatal(err)
	}
}

// want makes a call, and ends it with errQueued as soon as it waits for "n/a".
func (n nesting) want(wanted error, call func(context.Context) error) {
	n.t.Helper()
	ctx, cancel := context.WithCancel(n.ctx)
	defer cancel()
	before, result := n.node.Get("n/a").Waiters, make(chan error, 1)
	go func() { result <- call(ctx) }()
	for len(result) == 0 && n.node.Get("n/a").Waiters == before {
		time.Sleep(time.Millisecond)
	}
	cancel()
	err := <-result
	if errors.Is(err, context.Canceled) && n.ctx.Err() == nil {
		err = errQueued
	}
	if !errors.Is(err, wanted) {
		n.t.Errorf("the result is %v, and not %v", err, wanted)
	}
	for n.node.Get("n/a").Waiters > before {
		time.Sleep(time.Millisecond)
	}
}

func (n nesting) wantAcquire(wanted error, inner ...holdfast.Option) {
	n.t.Helper()
	n.want(wanted, func(ctx context.Context) error {
		return n.client.WithLock(ctx, "n/a", idle, inner...)
	})
}

func (n nesting) under(ctx context.Context) nesting {
	n.ctx = ctx
	return n
}

func (n nesting) within(name string, work func(nesting), inner ...holdfast.Option) {
	run := func(ctx context.Context, _ *holdfast.Lease) error {
		work(n.under(ctx))
		return nil
	}
	if err := n.client.WithLock(n.ctx, name, run, inner...); err != nil {
		n.t.Fatal(err)
	}
}

func idle(context.Context, *holdfast.Lease) error { return nil }

func TestANestedAcquireIsRefusedOnlyIfItsWaitCanNeverEnd(t *testing.T) {
	shared, permits := holdfast.WithShared(), holdfast.WithPermits
	deadlock := holdfast.ErrDeadlock
	for name, c := range map[string]struct {
		outer, inner options
		want         error
	}{
		"exclusive":           {nil, nil, deadlock},
		"forever":             {nil, options{holdfast.WithWait(holdfast.Forever)}, deadlock},
		"shared in exclusive": {nil, options{shared}, deadlock},
		"exclusive in shared": {options{shared}, nil, deadlock},
		"shared in shared":    {options{shared}, options{shared}, nil},
		"permits that fit":    {options{permits(2, 3)}, options{permits(1, 3)}, nil},
		"too many permits":    {options{permits(2, 3)}, options{permits(2, 3)}, deadlock},
		"a smaller capacity":  {options{permits(2, 2)}, options{permits(1, 4)}, deadlock},
		"a try":               {nil, options{holdfast.WithWait(0)}, holdfast.ErrLockBusy},
		"a limited wait":      {nil, options{holdfast.WithWait(time.Hour)}, errQueued},
		"a maximum hold":      {options{holdfast.WithMaxHold(time.Hour)}, nil, errQueued},
	} {
		t.Run(name, func(t *testing.T) {
			nest(t, c.outer, func(n nesting) { n.wantAcquire(c.want, c.inner...) })
		})
	}
}

func TestEveryCallThatWouldWaitForItselfIsRefused(t *testing.T) {
	lead := func(context.Context, *holdfast.Leadership) error { return nil }
	nest(t, nil, func(n nesting) {
		space, set := n.client.Namespace("n/"), []string{"b", "n/a"}
		for _, call := range []func(context.Context) error{
			func(c context.Context) error { _, err := n.client.Acquire(c, "n/a"); return err },
			func(c context.Context) error { _, err := n.client.Elect(c, "n/a", ""); return err },
			func(c context.Context) error { return n.client.Lead(c, "n/a", "", lead) },
			func(c context.Context) error { return space.WithLock(c, "a", idle) },
			func(c context.Context) error { return n.client.WithLocks(c, set, idle) },
		} {
			n.want(holdfast.ErrDeadlock, call)
			n.within("between", func(n nesting) { n.want(holdfast.ErrDeadlock, call) })
		}
		n.want(nil, func(ctx context.Context) error {
			return n.client.Namespace("other/").WithLock(ctx, "n/a", idle)
		})
		elsewhere := holdfasttest.New(t).Client()
		n.want(nil, func(ctx context.Context) error { return elsewhere.WithLock(ctx, "n/a", idle) })
	})
}

func TestThePermitsOfAllEnclosingLeasesCountOnce(t *testing.T) {
	one := holdfast.WithPermits(1, 2)
	nest(t, options{one}, func(n nesting) {
		n.within("n/a", func(n nesting) { n.wantAcquire(holdfast.ErrDeadlock, one) }, one)
		other := n.node.Hold("n/a", one)
		n.wantAcquire(errQueued, one)
		_ = other.Release(n.ctx)
	})
	node := holdfasttest.New(t)
	client := node.Client()
	lease, _ := client.Acquire(context.Background(), "n/a", one)
	once, cancel := lease.Context(context.Background())
	defer cancel()
	twice, cancel := lease.Context(once)
	defer cancel()
	nesting{t, node, client, twice}.wantAcquire(nil, one)
}

func TestAContextThatOutlivesTheLeaseOrHasADeadlineMayWait(t *testing.T) {
	nest(t, nil, func(n nesting) {
		apart := n.under(detached{n.ctx})
		apart.wantAcquire(errQueued)
		apart.within("between", func(n nesting) { n.wantAcquire(errQueued) })
		limited, cancel := context.WithTimeout(n.ctx, time.Hour)
		defer cancel()
		n.under(limited).wantAcquire(errQueued)
		bounded := holdfast.WithMaxHold(time.Hour)
		n.within("between", func(n nesting) { n.wantAcquire(errQueued) }, bounded)
	})
}

func TestTheContextOfAPlainLeaseCountsUntilItsRelease(t *testing.T) {
	node := holdfasttest.New(t)
	client := node.Client()
	lease, _ := client.AcquireAll(context.Background(), []string{"b", "n/a"})
	ctx, cancel := lease.Context(context.Background())
	defer cancel()
	n := nesting{t, node, client, ctx}
	n.wantAcquire(holdfast.ErrDeadlock)
	_ = lease.Release(context.Background())
	n.wantAcquire(context.Canceled)
	n.under(detached{ctx}).wantAcquire(nil)
}

type warned chan string

func (warned) Debug(string, ...any) {}

func (w warned) Warn(message string, _ ...any) { w <- message }

func TestANestedReaderBehindAWriterWarnsAndWaitsOn(t *testing.T) {
	defer holdfast.SetSelfWaitWarnTime(0)()
	node, logged := holdfasttest.New(t), make(warned, 100)
	client, shared := node.ClientWith(holdfast.Config{Logger: logged}), holdfast.WithShared()
	writer := node.Client()
	writing, giveUp := context.WithCancel(context.Background())
	defer giveUp()
	nesting{t, node, client, context.Background()}.within("n/a", func(n nesting) {
		go writer.WithLock(writing, "n/a", idle)
		for node.Get("n/a").Waiters == 0 {
			time.Sleep(time.Millisecond)
		}
		go func() { <-logged; giveUp() }()
		n.within("n/a", func(nesting) {}, shared)
	}, shared)
}
