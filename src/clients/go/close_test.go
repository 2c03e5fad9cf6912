package holdfast

import (
	"context"
	"fmt"
	"net/http"
	"path"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// job is a call of WithLock whose work runs until finish, whatever its context says.
type job struct {
	ctx    context.Context
	lease  *Lease
	last   chan func()
	result chan error
}

func startJob(client *Client, name string, options ...Option) *job {
	j, began := &job{last: make(chan func()), result: make(chan error, 1)}, make(chan struct{})
	go func() {
		var err error
		defer func() { _ = recover(); j.result <- err }()
		err = client.WithLock(background, name, func(ctx context.Context, lease *Lease) error {
			j.ctx, j.lease = ctx, lease
			close(began)
			(<-j.last)()
			return nil
		}, options...)
	}()
	<-began
	return j
}

func (j *job) finish() error { return j.finishWith(func() {}) }

func (j *job) finishWith(last func()) error {
	j.last <- last
	return <-j.result
}

func closeAsync(client *Client) <-chan error {
	closed := make(chan error, 1)
	go func() { closed <- client.Close() }()
	return closed
}

func wantRequests(t *testing.T, node *fakeNode, word string, want int) {
	t.Helper()
	if count := node.saw(word); count != want {
		t.Fatalf("%d requests have %q, and not %d", count, word, want)
	}
}

func waitForNoGoroutine(t *testing.T) {
	t.Helper()
	waitFor(t, "the goroutines to end", func() bool {
		buffer := make([]byte, 1<<20)
		stacks := string(buffer[:runtime.Stack(buffer, true)])
		return !strings.Contains(stacks, "holdfast.(*") && !strings.Contains(stacks, "persistConn")
	})
}

func cancelled(r *http.Request) object {
	return object{"cancelled": true, "request_id": path.Base(r.URL.Path)}
}

type lines chan string

func (lines) Debug(string, ...any) {}

func (l lines) Warn(message string, args ...any) { l <- fmt.Sprint(message, args) }

func TestCloseKeepsTheLocksOfWorkUntilItReturns(t *testing.T) {
	logged := make(lines, 100)
	node, client := startWith(t, Config{Logger: logged})
	client.SetStopTime(0)
	a, b := startJob(client, "a", WithLockDelay(time.Hour)), startJob(client, "b")
	c := startJob(client, "c", WithLockDelay(time.Hour))
	_, err := client.Acquire(background, "plain")
	wantError(t, err, nil)
	wantError(t, client.ReleaseAllAndClose(), nil)
	wantError(t, client.Close(), nil)
	wantError(t, a.ctx.Err(), context.Canceled)
	wantError(t, a.lease.Release(background), ErrLeaseLost)
	wantRequests(t, node, "DELETE /v1/leases/plain", 1)
	wantRequests(t, node, "DELETE", 1)
	for !strings.Contains(<-logged, "[locks [a b c] count 3]") {
	}
	wantError(t, a.finish(), ErrLeaseLost)
	wantRequests(t, node, "DELETE /v1/leases/a?unfinished=true", 1)
	wantError(t, b.finish(), ErrLeaseLost)
	wantRequests(t, node, "DELETE /v1/sessions", 0)
	wantError(t, c.finish(), ErrLeaseLost)
	wantRequests(t, node, "DELETE /v1/sessions/s?unfinished=true", 1)
	waitForNoGoroutine(t)
}

func TestCloseRenewsUntilTheWorkEndsInAnyWay(t *testing.T) {
	for _, last := range []func(){func() {}, func() { panic("in the work") }, runtime.Goexit} {
		node, client := start(t)
		client.SetStopTime(time.Hour)
		j := startJob(client, "a", WithTTL(100*time.Millisecond))
		closed := closeAsync(client)
		<-j.ctx.Done()
		var renewals atomic.Int32
		node.scripts.Store("/sessions/s/renew", func(*http.Request) object {
			renewals.Add(1)
			return nil
		})
		waitFor(t, "the renewals", func() bool { return renewals.Load() > 3 || len(closed) > 0 })
		wantRequests(t, node, "DELETE", 0)
		_ = j.finishWith(last)
		wantRequests(t, node, "DELETE /v1/sessions", 1)
		wantError(t, <-closed, nil)
	}
	waitForNoGoroutine(t)
}

func TestAnInnerBlockDoesNotWaitForTheCloseThatWaitsForTheOuter(t *testing.T) {
	node, client := start(t)
	client.SetStopTime(time.Hour)
	var closed <-chan error
	wantError(t, client.WithLock(background, "outer", func(ctx context.Context, _ *Lease) error {
		err := client.WithLock(ctx, "inner", func(ctx context.Context, _ *Lease) error {
			closed = closeAsync(client)
			<-ctx.Done()
			return nil
		})
		wantRequests(t, node, "DELETE /v1/leases/inner", 1)
		wantRequests(t, node, "DELETE", 1)
		return err
	}), ErrLeaseLost)
	wantError(t, <-closed, nil)
}

func TestADrainEndsWaitsAndLetsHoldersFinish(t *testing.T) {
	node, client := startWith(t, Config{DrainTimeout: time.Hour})
	node.scripts.Store("/busy/acquire", queued)
	node.scripts.Store("/requests/", cancelled)
	j := startJob(client, "a")
	plain, _ := client.Acquire(background, "plain")
	waiting := acquireAsync(background, client, "busy")
	waitFor(t, "the stream", func() bool { return node.saw("/sessions/s/watch") > 0 })
	closed := closeAsync(client)
	_, err := waiting()
	wantError(t, err, ErrClosed)
	waitFor(t, "the cancel", func() bool { return node.saw("DELETE /v1/requests") == 1 })
	_, err = client.Acquire(j.ctx, "late")
	wantError(t, err, ErrClosed)
	_, err = client.Resume(j.ctx, "hft1."+newKey()+"."+newKey())
	wantError(t, err, ErrClosed)
	wantRequests(t, node, "/late/", 0)
	wantRequests(t, node, "/take-over", 0)
	wantError(t, j.ctx.Err(), nil)
	wantError(t, j.lease.Verify(background), nil)
	wantError(t, j.finish(), nil)
	wantError(t, plain.Verify(background), nil)
	wantError(t, plain.Release(background), nil)
	wantError(t, <-closed, nil)
	waitForNoGoroutine(t)
}

func TestWorkThatOutlastsTheDrainIsToldAndKeepsItsLock(t *testing.T) {
	node, client := startWith(t, Config{DrainTimeout: time.Millisecond})
	client.SetStopTime(0)
	wantError(t, client.WithLock(background, "a", func(ctx context.Context, _ *Lease) error {
		wantError(t, client.Close(), nil)
		wantRequests(t, node, "DELETE", 0)
		return ctx.Err()
	}), ErrLeaseLost, context.Canceled)
	wantRequests(t, node, "DELETE /v1/sessions", 1)
}

func TestADrainTellsALeaderAtOnceAndKeepsItsLock(t *testing.T) {
	node, client := startWith(t, Config{DrainTimeout: time.Hour})
	j := startJob(client, "job")
	ctx, cancel := context.WithCancel(background)
	defer cancel()
	var closed <-chan error
	_ = client.Lead(ctx, "a", "me", func(ctx context.Context, _ *Leadership) error {
		defer cancel()
		closed = closeAsync(client)
		<-ctx.Done()
		var renewals atomic.Int32
		node.scripts.Store("/sessions/s/renew", func(*http.Request) object {
			renewals.Add(1)
			return nil
		})
		waitFor(t, "the renewals", func() bool { return renewals.Load() > 3 || len(closed) > 0 })
		wantRequests(t, node, "DELETE", 0)
		return nil
	}, WithTTL(100*time.Millisecond), WithLockDelay(time.Hour))
	wantRequests(t, node, "DELETE /v1/leases/a?unfinished=true", 1)
	wantError(t, j.finish(), nil)
	wantError(t, <-closed, nil)
}

func TestWorkDoesNotStartOnceCloseHasToldIt(t *testing.T) {
	var client *Client
	node, client := startWith(t, Config{OnActivity: func(a Activity) {
		if a.Kind == Acquired {
			_ = client.Close()
		}
	}})
	client.SetStopTime(0)
	wantError(t, client.WithLock(background, "a", func(context.Context, *Lease) error {
		t.Error("the work has started")
		return nil
	}), ErrLeaseLost)
	wantRequests(t, node, "DELETE /v1/sessions", 1)
}

func TestAClosingClientAdoptsNoGrant(t *testing.T) {
	_, client := startWith(t, Config{DrainTimeout: time.Hour})
	held, _ := client.Acquire(background, "held")
	closed := closeAsync(client)
	waitFor(t, "the drain", func() bool {
		_, err := client.Acquire(background, "held", WithWait(0))
		return err == ErrClosed
	})
	s := held.session
	wantError(t, s.adopt(&Lease{session: s, deadline: now() + time.Hour}), ErrClosed)
	s.end("the test is over")
	wantError(t, <-closed, nil)
}

func TestTheReleasesOfACloseGoInBatches(t *testing.T) {
	const count = 600
	for _, drain := range []time.Duration{0, time.Hour} {
		node, client := startWith(t, Config{DrainTimeout: drain})
		client.SetStopTime(0)
		last, jobs := startJob(client, "last"), []*job{}
		for len(jobs) < count {
			jobs = append(jobs, startJob(client, fmt.Sprint("job", len(jobs))))
		}
		for at := 0; at < count && drain == 0; at++ {
			_, _ = client.Acquire(background, fmt.Sprint("plain", at))
		}
		open, closed := holdBatches(client), make(chan error, 1)
		go func() { closed <- client.ReleaseAllAndClose() }()
		if drain == 0 {
			waitFor(t, "the releases", func() bool { return queuedOf(client) >= batchItemsMax })
			open()
			wantError(t, <-closed, nil)
			wantRequests(t, node, "DELETE /v1/leases/plain", count)
			open = holdBatches(client)
		}
		waitFor(t, "the close", client.isClosing.Load)
		before := node.batches.Load()
		var finished sync.WaitGroup
		for _, j := range jobs {
			finished.Add(1)
			go func(j *job) { _ = j.finish(); finished.Done() }(j)
		}
		waitFor(t, "the releases", func() bool { return queuedOf(client) == count })
		open()
		finished.Wait()
		wantRequests(t, node, "DELETE /v1/leases/job", count)
		if batches := node.batches.Load() - before; batches == 0 {
			t.Fatal("the releases went alone")
		}
		_ = last.finish()
		wantError(t, client.Close(), nil)
	}
	waitForNoGoroutine(t)
}

func TestCloseReturnsWithTheClusterDown(t *testing.T) {
	defer func(original time.Duration) { closeTime = original }(closeTime)
	closeTime = 50 * time.Millisecond
	node, client := startWith(t, Config{DrainTimeout: time.Millisecond})
	client.SetStopTime(time.Millisecond)
	j := startJob(client, "a")
	for at := 0; at < 4*closesMax; at++ {
		_, _ = client.Acquire(background, fmt.Sprint(at), WithDetachable(), WithTTL(time.Hour))
	}
	node.scripts.Store("DELETE", silence)
	wantError(t, client.ReleaseAllAndClose(), ErrUnavailable)
	wantError(t, j.finish(), ErrLeaseLost)
	waitForNoGoroutine(t)
}
