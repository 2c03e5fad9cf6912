// The conformance suite and a comparison with a real node have the rest.

package holdfasttest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http/httptest"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"

	"holdfast"
)

var (
	ctx  = context.Background()
	hour = holdfast.WithTTL(time.Hour)
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func same(t *testing.T, got, want any) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}
}

func fails(t *testing.T, err, want error, text string) {
	t.Helper()
	if !errors.Is(err, want) || !strings.Contains(err.Error(), text) {
		t.Fatalf("got %v, want %v with %q", err, want, text)
	}
}

func waitFor(condition func() bool) {
	for !condition() {
		time.Sleep(time.Millisecond)
	}
}

// queue returns once a new client waits for the lock. The channel has its lease, or nil.
func (n *Node) queue(name string, options ...holdfast.Option) <-chan *holdfast.Lease {
	client, waiters, result := n.Client(), n.Get(name).Waiters, make(chan *holdfast.Lease, 1)
	go func() {
		lease, _ := client.Acquire(ctx, name, options...)
		result <- lease
	}()
	waitFor(func() bool { return n.Get(name).Waiters > waiters })
	return result
}

// skip lets time pass for the node alone, as if the clients had been paused.
func (n *Node) skip(d time.Duration) {
	n.server.settled(func() { n.server.began = n.server.began.Add(-d) })
}

// fatal turns Fatalf into a panic.
type fatal struct{ testing.TB }

func (fatal) Fatalf(format string, args ...any) { panic(fmt.Errorf(format, args...)) }

func failureOf(call func()) (err error) {
	defer func() { err, _ = recover().(error) }()
	call()
	return nil
}

func TestARevokedLeaseIsLostAtOnceAndTheNextWaiterIsGranted(t *testing.T) {
	node := New(t)
	client := node.Client()
	minHold, lockDelay := holdfast.WithMinHold(time.Hour), holdfast.WithLockDelay(time.Hour)
	lease := must(client.AcquireAll(ctx, []string{"a", "b"}, hour, minHold, lockDelay))
	other, waiter := must(client.Acquire(ctx, "c", hour)), node.queue("a")
	working, cancel := lease.Context(ctx)
	defer cancel()
	node.Revoke("b")
	fails(t, lease.Err(), holdfast.ErrLeaseLost, "forced")
	same(t, working.Err(), context.Canceled)
	same(t, (<-waiter).Token() > lease.Token(), true)
	same(t, other.Err(), nil)
}

func TestALeaseThatIsRevokedOnItsWayIsNeverHeld(t *testing.T) {
	node := New(t)
	client := node.ClientWith(holdfast.Config{OnActivity: func(activity holdfast.Activity) {
		if activity.Kind == holdfast.Acquired {
			node.Revoke("a")
		}
	}})
	fails(t, must(client.Elect(ctx, "a", "me", hour)).Err(), holdfast.ErrLeaseLost, "forced")
}

func TestARivalHoldsUntilItReleases(t *testing.T) {
	node := New(fatal{t})
	rival := node.Hold("a", holdfast.WithMetadata("rival"))
	_, err := node.Client().TryAcquire(ctx, "a")
	fails(t, err, holdfast.ErrLockBusy, "")
	same(t, strings.Contains(failureOf(func() { node.Hold("a") }).Error(), "LOCK_BUSY"), true)
	same(t, node.Get("a").Holders, []holdfast.Holder{{Token: rival.Token(), Metadata: "rival"}})
	same(t, rival.Release(ctx), nil)
	same(t, len(node.Get("a").Holders), 0)
}

func TestARevokeEndsADelayAndRefusesAFreeLock(t *testing.T) {
	node := New(fatal{t})
	same(t, node.Hold("a", holdfast.WithMinHold(time.Hour)).Release(ctx), nil)
	node.Revoke("a")
	same(t, strings.Contains(failureOf(func() { node.Revoke("a") }).Error(), "nobody holds"), true)
}

func TestTheEnvironmentIsIgnored(t *testing.T) {
	for _, name := range []string{
		"TLS_CA", "TLS_CERT", "AUTH_TOKEN", "ENDPOINTS", "HTTP_ENDPOINTS",
	} {
		t.Setenv("HOLDFAST_"+name, "not valid")
	}
	same(t, must(New(t).Client().Acquire(ctx, "a")).Err(), nil)
}

func TestTheEndOfATestEndsAllCallsAndGoroutines(t *testing.T) {
	before := runtime.NumGoroutine()
	var lease *holdfast.Lease
	var waiter <-chan *holdfast.Lease
	t.Run("with a wait and a watch", func(t *testing.T) {
		node := New(t)
		lease, waiter = node.Hold("a"), node.queue("a")
		must(node.Client().Watch(ctx, "a", holdfast.WatchOptions{}))
	})
	same(t, <-waiter == nil, true)
	fails(t, lease.Err(), holdfast.ErrLeaseLost, "closed")
	waitFor(func() bool { return runtime.NumGoroutine() <= before })
}

func TestLeasesAndDelaysEndInTime(t *testing.T) {
	node := New(t)
	client, long := node.Client(), holdfast.WithTTL(9*time.Hour)
	events := must(client.Watch(ctx, "", holdfast.WatchOptions{Prefix: true}))
	must(client.Acquire(ctx, "session", long))
	must(client.Acquire(ctx, "limited", long, holdfast.WithMaxHold(3*time.Hour)))
	must(client.Acquire(ctx, "delayed", hour, holdfast.WithLockDelay(time.Hour)))
	node.skip(time.Hour)
	_, err := client.TryAcquire(ctx, "delayed")
	fails(t, err, holdfast.ErrLockBusy, "")
	for _, hours := range []time.Duration{1, 1, 9} {
		node.skip(hours * time.Hour)
	}
	var seen []string
	for len(seen) < 7 {
		event := must(events.Next())
		seen = append(seen, event.Name+" "+event.Type+" "+event.Cause)
	}
	same(t, seen[3:], []string{
		"delayed ended expired", "delayed delay_ended expired", "limited ended max_hold",
		"session ended session_expired",
	})
}

func TestAReaderDoesNotPassAWaitingWriter(t *testing.T) {
	node := New(t)
	first := node.Hold("a", holdfast.WithShared())
	writer, reader := node.queue("a"), node.queue("a", holdfast.WithShared())
	same(t, first.Release(ctx), nil)
	same(t, node.Get("a").Mode, holdfast.Exclusive)
	same(t, (<-writer).Release(ctx), nil)
	same(t, (<-reader).Mode(), holdfast.Shared)
}

func TestASnapshotAndAnObserverBeginWithThePresent(t *testing.T) {
	node := New(t)
	client := node.Client()
	same(t, must(client.Elect(ctx, "a/b", "old")).Proclaim(ctx, "new"), nil)
	node.Hold("b")
	watcher := must(client.Watch(ctx, "a/", holdfast.WatchOptions{Prefix: true, Snapshot: true}))
	locks := must(watcher.Next()).Locks
	same(t, []any{len(locks), locks[0].Holder.Metadata}, []any{1, "new"})
	leaders := must(client.Observe(ctx, "a/b"))
	waiter := node.queue("a/b", holdfast.WithMetadata("next"))
	node.Revoke("a/b")
	same(t, (<-waiter).Release(ctx), nil)
	same(t, must(leaders.Next()).Leader.Value, "new")
	same(t, must(leaders.Next()).Leader.Value, "next")
	same(t, must(leaders.Next()).Type, "no_leader")
}

func TestWhatAClusterRefusesOrTheNodeLacksIsAnError(t *testing.T) {
	node := New(t)
	client, me := node.Client(), holdfast.WithOwner("me")
	_, err := client.Acquire(ctx, "a", holdfast.WithTTL(time.Second/2))
	fails(t, err, holdfast.ErrBadRequest, "from 1000 to")
	_, err = client.Watch(ctx, "a", holdfast.WatchOptions{Prefix: true, Shard: "other"})
	fails(t, err, holdfast.ErrBadRequest, "only the shard main")
	node.Hold("a")
	must(client.Acquire(ctx, "b", me))
	_, err = client.Acquire(ctx, "a", me)
	fails(t, err, holdfast.ErrBadRequest, "detects no deadlocks")
}

func TestRequestsThatTheNodeDoesNotImplementAreRefused(t *testing.T) {
	node := New(t)
	send := func(method, path, body string) []any {
		response := httptest.NewRecorder()
		node.server.ServeHTTP(response, httptest.NewRequest(method, path, strings.NewReader(body)))
		var answer struct{ Error struct{ Field string } }
		same(t, json.NewDecoder(response.Body).Decode(&answer), nil)
		return []any{response.Code, answer.Error.Field}
	}
	same(t, send("POST", "/v1/locks/a/acquire", `{"sequence":1}`), []any{400, "sequence"})
	same(t, send("GET", "/v1/status", ""), []any{404, ""})
	same(t, send("POST", "/v1/requests/cancel", "{}"), []any{405, ""})
	same(t, send("POST", "/v1/locks/a/acquire", "{"), []any{400, ""})
}
