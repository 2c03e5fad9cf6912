// Runs seeded programs of users against the test double. Each run has one fault at one step, and
// from then on a rival tries to deposit at every step. No accepted deposit may vanish, no acquire
// may wait for itself, and afterwards every lock that the program has given up can be taken again.
//
// The files programs*_test.go also run against the client of 0.6.0, whose faults they must find.

package holdfast_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand"
	"runtime"
	"strings"
	"testing"
	"time"

	"holdfast"
	"holdfast/holdfasttest"
)

const programCount = 14

var faultKinds = []string{"loss", "close inside", "close outside", "close with a drain"}

// holding is what the statements in a block know.
type holding struct {
	lock  string
	token int64
	lease *holdfast.Lease // A dropped lease is nil, and so is its context.
	ctx   context.Context
}

// execution is one run of a program. Only one of its goroutines runs at a time.
type execution struct {
	node          *holdfasttest.Node
	client, rival *holdfast.Client
	prefix, fault string
	faultAt, at   int
	open          []string // These are the locks of the enclosing blocks.
	stores        map[string][]*store
	isDropped     map[string]bool
	onStep        func() // The next step calls this, if it is set.
	problems      []string
}

func (e *execution) depositAtOnce(_ context.Context, lease *holdfast.Lease) error {
	for _, name := range lease.Names() {
		for _, s := range e.stores[name] {
			s.deposit(lease.Token())()
		}
	}
	return nil
}

func (e *execution) step() {
	if e.onStep != nil {
		e.onStep()
		e.onStep = nil
	}
	e.at++
	if e.at == e.faultAt {
		e.inject()
	}
	for at := 0; e.at >= e.faultAt && at < len(e.open); at++ {
		try := holdfast.WithWait(0)
		_ = e.rival.WithLock(context.Background(), e.open[at], e.depositAtOnce, try)
	}
}

func (e *execution) inject() {
	switch e.fault {
	case "loss":
		e.node.Revoke(e.open[e.at%len(e.open)])
	case "close inside":
		_ = e.client.Close()
	default:
		go e.client.Close()
		for err := error(nil); !errors.Is(err, holdfast.ErrClosed); {
			_, err = e.client.TryAcquire(context.Background(), e.open[0]) // This is busy till then.
		}
	}
}

func (e *execution) runAll(ctx context.Context, body []statement, h holding) error {
	for _, s := range body {
		if err := e.run(ctx, s, h); err != nil {
			return err
		}
	}
	return nil
}

func (e *execution) run(ctx context.Context, s statement, h holding) (err error) {
	switch s.form {
	case "deposit":
		var writes []func()
		for _, each := range e.stores[h.lock] {
			writes = append(writes, each.deposit(h.token))
		}
		e.step()
		for _, write := range writes {
			write()
		}
	case "check ctx":
		e.step()
		return ctx.Err()
	case "check lease", "Verify":
		e.step()
		if h.lease != nil && s.form == "Verify" {
			return h.lease.Verify(ctx)
		} else if h.lease != nil {
			return h.lease.Err()
		}
	case "nested acquire":
		e.step()
		if h.ctx != nil {
			e.runNested(h)
		}
	case "cancelled goroutine":
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		e.onStep = cancel // The goroutine works on, and its caller waits for it.
		return e.runApart(ctx, s, h)
	case "retry":
		if e.runAll(ctx, s.body, h) != nil {
			return e.runAll(context.Background(), s.body, h)
		}
	case "goroutine", "panic and recover", "Goexit":
		return e.runApart(ctx, s, h)
	default:
		return e.runBlock(ctx, s)
	}
	return nil
}

type exitKey struct{}

// runApart runs the body in a goroutine. With a panic or Goexit, its first block ends that way.
func (e *execution) runApart(ctx context.Context, s statement, h holding) (err error) {
	exits := map[string]func(){"panic and recover": func() { panic(s) }, "Goexit": runtime.Goexit}
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() {
			if cause := recover(); cause != nil {
				_ = cause.(statement) // Any other panic is a failure.
			}
		}()
		err = e.runAll(context.WithValue(ctx, exitKey{}, exits[s.form]), s.body, h)
	}()
	<-done
	return err
}

// runNested calls a helper that takes the lock of its block, and waits without a limit.
func (e *execution) runNested(h holding) {
	ctx, cancel := context.WithCancel(h.ctx)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- e.client.WithLock(ctx, h.lock, e.depositAtOnce) }()
	for len(done) == 0 {
		time.Sleep(time.Millisecond)
		if len(done) == 0 && ctx.Err() == nil && e.node.Get(h.lock).Waiters > 0 {
			e.problems = append(e.problems, h.lock+" waits for itself")
			cancel()
		}
	}
}

func (e *execution) runBlock(ctx context.Context, s statement) error {
	lock, try := e.prefix+s.lock, holdfast.WithWait(0)
	if e.stores[lock] == nil {
		e.stores[lock] = []*store{{isFenced: true}, {isFenced: e.fault == "loss"}}
	}
	inside := func(ctx context.Context, h holding) error {
		e.open = append(e.open, lock)
		defer func() { e.open = e.open[:len(e.open)-1] }()
		if exit, _ := ctx.Value(exitKey{}).(func()); exit != nil {
			defer exit()
		}
		return e.runAll(context.WithValue(ctx, exitKey{}, nil), s.body, h)
	}
	work := func(ctx context.Context, lease *holdfast.Lease) error {
		return inside(ctx, holding{lock, lease.Token(), lease, ctx})
	}
	switch s.form {
	case "WithLock":
		return e.client.WithLock(ctx, lock, work, try)
	case "WithLocks":
		return e.client.WithLocks(ctx, []string{lock + "+", lock}, work, try)
	case "Lead":
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		return e.client.Lead(ctx, lock, "", func(c context.Context, l *holdfast.Leadership) error {
			defer cancel() // One term is enough.
			return work(c, l.Lease)
		}, try)
	}
	lease, err := e.acquire(ctx, s.form, lock)
	if err != nil {
		return err
	} else if s.form == dropped {
		token := lease.Token()
		e.isDropped[lock] = true
		runtime.GC()
		return inside(ctx, holding{lock: lock, token: token})
	}
	held, cancel := lease.Context(ctx)
	defer cancel()
	if s.form == "inline Acquire and Release" {
		// A correct program of this form does not panic, which would skip the release.
		err = work(context.WithValue(held, exitKey{}, nil), lease)
		_ = lease.Release(ctx)
		return err
	}
	defer lease.Release(ctx)
	return inside(ctx, holding{lock, lease.Token(), lease, held})
}

func (e *execution) acquire(ctx context.Context, form, lock string) (*holdfast.Lease, error) {
	switch form {
	case "Elect and defer":
		leadership, err := e.client.Elect(ctx, lock, "", holdfast.WithWait(0))
		if err != nil {
			return nil, err
		}
		return leadership.Lease, nil
	case "Resume and defer":
		sent, err := e.client.TryAcquire(ctx, lock, holdfast.WithDetachable())
		if err != nil {
			return nil, err
		}
		ticket, _ := sent.Detach(context.Background())
		return e.client.Resume(context.Background(), ticket)
	}
	return e.client.TryAcquire(ctx, lock)
}

// lockAgain takes each lock that the program has given up, or else each that it has dropped.
func (e *execution) lockAgain(client *holdfast.Client, isDropped bool, wait time.Duration) {
	for lock := range e.stores {
		if e.isDropped[lock] != isDropped {
			continue
		}
		err := client.WithLock(context.Background(), lock, e.depositAtOnce, holdfast.WithWait(wait))
		if err != nil {
			e.problems = append(e.problems, fmt.Sprint(lock, " cannot be locked again: ", err))
		}
	}
}

// judge runs the program, and returns what is wrong.
func (e *execution) judge(program statement) []string {
	config := holdfast.Config{Endpoints: []string{e.node.URL}, Timeout: time.Hour}
	if e.fault == "close with a drain" {
		config.DrainTimeout = time.Millisecond
	}
	client, err := holdfast.Connect(context.Background(), config)
	if err != nil {
		return []string{err.Error()}
	}
	e.client, e.stores, e.isDropped = client, map[string][]*store{}, map[string]bool{}
	client.SetStopTime(time.Hour)
	if e.fault == "close inside" || strings.Contains(program.text(0), dropped) {
		client.SetStopTime(0) // Close would wait in vain.
	}
	_ = e.run(context.Background(), program, holding{})
	if e.fault == "loss" {
		e.lockAgain(client, false, time.Minute) // A release may be going on in the background.
	}
	_ = client.Close()
	e.lockAgain(e.rival, false, 0)
	if newer, ok := any(client).(interface{ ReleaseAllAndClose() error }); ok {
		_ = newer.ReleaseAllAndClose()
	}
	e.lockAgain(e.rival, true, 0)
	for lock, stores := range e.stores {
		for _, s := range stores {
			if s.balance != s.accepted {
				e.problems = append(e.problems, fmt.Sprintf("%s has lost a deposit: %+v", lock, *s))
			}
		}
	}
	return e.problems
}

func TestNoProgramLosesADeposit(t *testing.T) {
	for seed := int64(1); seed <= programCount; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			node, program := holdfasttest.New(t), generate(rand.New(rand.NewSource(seed)), "x", 0)
			rival := node.Client()
			for _, fault := range faultKinds {
				for step, steps := 1, 1; step <= steps; step++ {
					e := execution{node: node, rival: rival, fault: fault, faultAt: step}
					e.prefix = fmt.Sprint(fault, "/", step, "/")
					if problems := e.judge(program); problems != nil {
						t.Fatalf(
							"seed %d, %s at step %d: %q\n%s",
							seed, fault, step, problems, program.text(0),
						)
					} else if e.at >= step {
						steps = step + 1
					}
				}
			}
		})
	}
}
