// Runs seeded programs of users against the test double. Each run has one fault at one step, and
// from then on a rival tries to deposit at every step. No accepted deposit may vanish.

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

var (
	// The client sees the begin and the end of the first three.
	blockForms   = []string{"WithLock", "WithLocks", "Lead", "Acquire and defer", "dropped lease"}
	wrapperForms = []string{"retry", "goroutine", "panic and recover", "Goexit"}
	leafForms    = []string{"deposit", "deposit", "check ctx", "check lease", "Verify"}
	faultKinds   = []string{"loss", "close inside", "close outside", "close with a drain"}
)

type statement struct {
	form string
	lock string // Only a block has one.
	body []statement
}

func generate(random *rand.Rand, path string, depth int) statement {
	pick := func(forms []string) string { return forms[random.Intn(len(forms))] }
	var s statement
	switch choice := random.Intn(4); {
	case depth == 0 || (choice == 0 && depth < 3):
		s = statement{form: pick(blockForms), lock: path}
		s.body = []statement{{form: "deposit"}}
	case choice == 1 && depth < 3:
		s = statement{form: pick(wrapperForms)}
	default:
		return statement{form: pick(leafForms)}
	}
	for _, branch := range []string{"a", "b"} {
		s.body = append(s.body, generate(random, path+branch, depth+1))
	}
	random.Shuffle(len(s.body), func(a, b int) { s.body[a], s.body[b] = s.body[b], s.body[a] })
	return s
}

func (s statement) text(depth int) string {
	text := strings.Repeat("  ", depth) + s.form + " " + s.lock + "\n"
	for _, each := range s.body {
		text += each.text(depth + 1)
	}
	return text
}

// store is one balance. With isFenced, it checks the token of each read and write.
type store struct {
	isFenced          bool
	mark              int64
	balance, accepted int
}

func (s *store) admits(token int64) bool {
	if token > s.mark {
		s.mark = token
	}
	return !s.isFenced || token == s.mark
}

// deposit returns its second half, which writes.
func (s *store) deposit(token int64) (write func()) {
	isRead, balance := s.admits(token), s.balance
	return func() {
		if isRead && s.admits(token) {
			s.balance, s.accepted = balance+1, s.accepted+1
		}
	}
}

// holding is what the statements in a block know.
type holding struct {
	lock  string
	token int64
	lease *holdfast.Lease // A dropped lease is nil.
}

// execution is one run of a program. Only one of its goroutines runs at a time.
type execution struct {
	node          *holdfasttest.Node
	client, rival *holdfast.Client
	prefix, fault string
	faultAt, at   int
	open          []string // These are the locks of the enclosing blocks.
	stores        map[string][]*store
}

func (e *execution) step() {
	e.at++
	if e.at == e.faultAt {
		e.inject()
	}
	for at := 0; e.at >= e.faultAt && at < len(e.open); at++ {
		deposit := func(_ context.Context, lease *holdfast.Lease) error {
			for _, s := range e.stores[e.open[at]] {
				s.deposit(lease.Token())()
			}
			return nil
		}
		_ = e.rival.WithLock(context.Background(), e.open[at], deposit, holdfast.WithWait(0))
	}
}

func (e *execution) inject() {
	switch e.fault {
	case "loss":
		e.node.Revoke(e.open[e.at%len(e.open)])
	case "close inside":
		e.client.SetStopTime(0)
		_ = e.client.Close()
	default:
		e.client.SetStopTime(time.Hour)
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

func (e *execution) runBlock(ctx context.Context, s statement) error {
	lock, try := e.prefix+s.lock, holdfast.WithWait(0)
	isPlain := s.form == "Acquire and defer" || s.form == "dropped lease"
	if e.stores[lock] == nil {
		e.stores[lock] = []*store{{isFenced: true}, {isFenced: isPlain || e.fault == "loss"}}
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
		return inside(ctx, holding{lock, lease.Token(), lease})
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
	lease, err := e.client.Acquire(ctx, lock, try)
	if err != nil {
		return err
	} else if s.form == "dropped lease" {
		token := lease.Token()
		runtime.GC()
		return inside(ctx, holding{lock, token, nil})
	}
	defer lease.Release(context.Background())
	return work(ctx, lease)
}

// judge runs the program, and returns what is wrong.
func (e *execution) judge(program statement) (problems []string) {
	config := holdfast.Config{Endpoints: []string{e.node.URL}, Timeout: time.Hour}
	if e.fault == "close with a drain" {
		config.DrainTimeout = time.Millisecond
	}
	client, err := holdfast.Connect(context.Background(), config)
	if err != nil {
		return []string{err.Error()}
	}
	e.client, e.stores = client, map[string][]*store{}
	_ = e.run(context.Background(), program, holding{})
	_ = client.Close()
	for lock, stores := range e.stores {
		for _, s := range stores {
			if s.balance != s.accepted {
				problems = append(problems, fmt.Sprintf("%s has lost a deposit: %+v", lock, *s))
			}
		}
		if e.node.Get(lock).Holder != nil {
			problems = append(problems, lock+" is still taken")
		}
	}
	return problems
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
