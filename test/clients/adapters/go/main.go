// The conformance adapter of the Go client. Each request runs in a goroutine of its own.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"runtime"
	"sync"
	"time"
	_ "unsafe" // for go:linkname

	"holdfast"
)

type object = map[string]any

type request struct {
	ID, Lease, Target, Permits, Capacity int
	Op, Name, Value, Mode, Metadata      string
	Database, SQL, Ticket                string
	Detachable, Forever                  bool
	Endpoints, Names, Namespace          []string
	Revision                             int64

	CAFile      string `json:"ca_file"`
	CertFile    string `json:"cert_file"`
	KeyFile     string `json:"key_file"`
	TokenFile   string `json:"token_file"`
	DeadlineMs  int64  `json:"deadline_ms"`
	TTLMs       int64  `json:"ttl_ms"`
	WaitMs      int64  `json:"wait_ms"`
	HoldMsMin   int64  `json:"hold_ms_min"`
	HoldMsMax   int64  `json:"hold_ms_max"`
	LockDelayMs int64  `json:"lock_delay_ms"`

	TokenFunction bool `json:"token_function"`
	HungHook      bool `json:"hung_hook"`
	ReleaseAll    bool `json:"release_all"`
}

var (
	client         *holdfast.Client
	leases, aborts sync.Map // by the id of the request
	writing        sync.Mutex
	guarded        func(context.Context, request) (object, error) // needs the build tag postgres
)

// withAbort is replaced where Go can cancel with a cause.
var withAbort = context.WithCancel

// clientClock is the client's unexported clock.
//
//go:linkname clientClock holdfast.now
func clientClock() time.Duration

func ms(count int64) time.Duration { return time.Duration(count) * time.Millisecond }

func (r request) send(kind string, body object) {
	writing.Lock()
	defer writing.Unlock()
	_ = json.NewEncoder(os.Stdout).Encode(object{"id": r.ID, kind: body})
}

func (r request) lease() *holdfast.Lease {
	lease, _ := leases.Load(r.Lease)
	return lease.(*holdfast.Lease)
}

func (r request) view() *holdfast.Namespace {
	view := client.Namespace("")
	for _, prefix := range r.Namespace {
		view = view.Namespace(prefix)
	}
	return view
}

func (r request) options() []holdfast.Option {
	wait := ms(r.WaitMs)
	if r.Forever {
		wait = holdfast.Forever
	}
	options := []holdfast.Option{
		holdfast.WithTTL(ms(r.TTLMs)), holdfast.WithWait(wait),
		holdfast.WithMinHold(ms(r.HoldMsMin)), holdfast.WithLockDelay(ms(r.LockDelayMs)),
	}
	if r.HoldMsMax != 0 {
		options = append(options, holdfast.WithMaxHold(ms(r.HoldMsMax)))
	}
	if r.Metadata != "" {
		options = append(options, holdfast.WithMetadata(r.Metadata))
	}
	if r.Detachable {
		options = append(options, holdfast.WithDetachable())
	}
	switch r.Mode {
	case "shared":
		options = append(options, holdfast.WithShared())
	case "semaphore":
		options = append(options, holdfast.WithPermits(r.Permits, r.Capacity))
	}
	return options
}

func (r request) keep(lease *holdfast.Lease, err error) (object, error) {
	if err != nil {
		return nil, err
	}
	leases.Store(r.ID, lease)
	return object{
		"token": lease.Token(), "names": lease.Names(), "relative_names": lease.RelativeNames(),
	}, nil
}

func (r request) follow(watcher *holdfast.Watcher, err error) error {
	for err == nil {
		var event holdfast.Event
		event, err = watcher.Next()
		if event.Leader != nil {
			r.send("item", object{"token": event.Leader.Token, "value": event.Leader.Value})
		} else if err == nil {
			names := []string{}
			for _, lock := range event.Locks {
				names = append(names, lock.Name)
			}
			r.send("item", object{
				"type": event.Type, "token": event.Token, "value": "", "name": event.Name,
				"names": names,
			})
		}
	}
	return err
}

// spin reads the state before any timer runs after a pause. For that it has the only processor, and
// yields now and then, because the runtime would otherwise preempt it as soon as the pause ends.
func (r request) spin() object {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	lease, start := r.lease(), time.Now()
	r.send("item", object{})
	var heldFor time.Duration
	for elapsed, reads := heldFor, 0; lease.Err() == nil; elapsed = time.Since(start) {
		heldFor = elapsed
		reads++
		if reads%1000 == 0 {
			runtime.Gosched()
		}
	}
	return object{"held_for_ms": heldFor.Milliseconds()}
}

func (r request) run(ctx context.Context) (_ object, err error) {
	switch r.Op {
	case "hello":
		features := []string{
			"namespaces", "prefix_watches", "tickets", "standby", "lead", "warnings", "callbacks",
			"token_function", "threads", "batches", "blocks", "proclaims",
		}
		return object{"protocol": "http", "features": features}, nil
	case "clock":
		return object{"clock_ms": clientClock().Milliseconds()}, nil
	case "connect":
		client, err = holdfast.Connect(ctx, r.config())
	case "warnings":
		warnings.Store(&r)
		hang()
	case "hang_token":
		isTokenHung.Store(true)
	case "hang_on_lost":
		r.send("item", object{})
		<-r.lease().Done()
		r.send("item", object{})
		hang()
	case "lead":
		err = r.view().Lead(ctx, r.Name, r.Value, r.work, r.options()...)
	case "block":
		err = r.view().WithLock(ctx, r.Name, r.block, r.options()...)
	case "end_blocks":
		close(blocksMayEnd)
	case "acquire":
		return r.keep(r.view().AcquireAll(ctx, r.Names, r.options()...))
	case "elect":
		var leadership *holdfast.Leadership
		if leadership, err = r.view().Elect(ctx, r.Name, r.Value, r.options()...); err == nil {
			return r.keep(leadership.Lease, nil)
		}
	case "proclaim":
		err = (&holdfast.Leadership{Lease: r.lease()}).Proclaim(ctx, r.Value)
	case "abort":
		if cancel, ok := aborts.Load(r.Target); ok {
			cancel.(context.CancelFunc)()
		}
	case "state":
		lease := r.lease()
		return object{
			"held": lease.Err() == nil, "remaining_ms": lease.Remaining().Milliseconds(),
		}, nil
	case "spin":
		return r.spin(), nil
	case "on_lost":
		<-r.lease().Done()
		r.send("item", object{})
	case "release":
		err = r.lease().Release(ctx)
	case "get":
		lock, err := r.view().Get(ctx, r.Name)
		tokens := []int64{}
		for _, holder := range lock.Holders {
			tokens = append(tokens, holder.Token)
		}
		return object{"name": lock.Name, "tokens": tokens, "waiters": lock.Waiters}, err
	case "watch":
		err = r.follow(r.view().Watch(ctx, r.Name, holdfast.WatchOptions{Revision: r.Revision}))
	case "watch_prefix":
		options := holdfast.WatchOptions{Prefix: true, Snapshot: true}
		err = r.follow(r.view().Watch(ctx, r.Name, options))
	case "detach":
		ticket, err := r.lease().Detach(ctx)
		return object{"ticket": ticket}, err
	case "resume":
		return r.keep(r.view().Resume(ctx, r.Ticket))
	case "observe":
		err = r.follow(r.view().Observe(ctx, r.Name))
	case "guarded":
		return guarded(ctx, r)
	case "close":
		if r.ReleaseAll {
			return object{}, client.ReleaseAllAndClose()
		}
		err = client.Close()
	default:
		err = errors.New("unknown operation " + r.Op)
	}
	return object{}, err
}

func codeOf(err error) string {
	var coded *holdfast.Error
	switch {
	case errors.Is(err, context.Canceled):
		return "CANCELLED"
	case errors.Is(err, holdfast.ErrClosed):
		return "SHUTTING_DOWN"
	case errors.As(err, &coded):
		return coded.Code
	}
	return ""
}

func (r request) serve() {
	ctx, cancel := withAbort(context.Background())
	defer cancel()
	aborts.Store(r.ID, cancel)
	defer aborts.Delete(r.ID)
	if result, err := r.run(ctx); err != nil {
		r.send("error", object{"code": codeOf(err), "message": err.Error()})
	} else {
		r.send("result", result)
	}
}

func main() {
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var r request
		if err := input.Decode(&r); err != nil {
			panic(err)
		}
		go r.serve()
	}
}
