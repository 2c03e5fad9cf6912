package holdfast

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func queued(r *http.Request) object {
	return object{"queued": true, "request_id": bodyOf(r)["request_id"]}
}

// acquireAsync starts an acquire. The function returns its result.
func acquireAsync(
	ctx context.Context, client *Client, name string, options ...Option,
) func() (*Lease, error) {
	var lease *Lease
	done := make(chan error, 1)
	go func() {
		var err error
		lease, err = client.Acquire(ctx, name, options...)
		done <- err
	}()
	return func() (*Lease, error) { err := <-done; return lease, err }
}

func TestAGrantComesOnTheStream(t *testing.T) {
	node, client := start(t)
	keys := make(chan any, 100)
	node.scripts.Store("/acquire", func(r *http.Request) object {
		keys <- bodyOf(r)["request_id"]
		return queued(r)
	})
	result := acquireAsync(background, client, "a", WithShared())
	node.results <- object{
		"request_id": <-keys, "lease_id": "a", "fencing_token": 7, "ttl_ms": 3.6e6,
		"expires_at": 3.6e6,
	}
	lease, err := result()
	if err != nil || lease.Token() != 7 || lease.Mode() != Shared || lease.Name() != "a" {
		t.Fatal(lease, err)
	}
}

func TestAGrantThatNoStreamHasIsFoundByAResend(t *testing.T) {
	node, client := start(t)
	var attempts atomic.Int32
	node.scripts.Store("/acquire", func(r *http.Request) object {
		defer attempts.Add(1)
		return queued(r)
	})
	result := acquireAsync(background, client, "a")
	waitFor(t, "the resend for the first stream", func() bool { return attempts.Load() >= 2 })
	node.scripts.Delete("/acquire")
	select {
	case node.results <- nil:
	case <-time.After(time.Minute):
	}
	if _, err := result(); err != nil || node.saw("/acquire") != 1 {
		t.Fatal(err, node.saw("/acquire"))
	}
}

func TestAWaitGoesOnIfNoStreamCanBeOpened(t *testing.T) {
	node, client := start(t)
	node.scripts.Store("/acquire", queued)
	node.scripts.Store("/watch", func(r *http.Request) object {
		node.scripts.Delete("/acquire")
		return refuse("NOT_FOUND", "")(r)
	})
	_, err := client.Acquire(background, "a")
	if err != nil || node.saw("/acquire") != 1 {
		t.Fatal(err, node.saw("/acquire"))
	}
}

func TestTheClusterEndsAWaitBeforeItsContextDoes(t *testing.T) {
	node, client := start(t)
	ctx, cancel := context.WithTimeout(background, 30*time.Minute)
	defer cancel()
	var waitMs atomic.Int64
	node.scripts.Store("/acquire", func(r *http.Request) object {
		waitMs.Store(int64(bodyOf(r)["wait_ms"].(float64)))
		return nil
	})
	_, err := client.Acquire(ctx, "a")
	wait := fromMs(waitMs.Load())
	if err != nil || wait >= 30*time.Minute || wait < 20*time.Minute {
		t.Fatal(wait, err)
	}
	node.scripts.Store("/acquire", refuse("WAIT_TIMEOUT", ""))
	ctx, cancel = context.WithTimeout(background, 20*time.Millisecond)
	defer cancel()
	_, err = client.Acquire(ctx, "b")
	wantError(t, err, context.DeadlineExceeded)
}

func TestAWaitThatNobodyChoseFitsTheClustersLimit(t *testing.T) {
	node, client := start(t)
	node.scripts.Store("/acquire", func(r *http.Request) object {
		if bodyOf(r)["wait_ms"].(float64) <= 4000 {
			return nil
		}
		return object{"error": object{"code": "BAD_REQUEST", "field": "wait_ms", "outcome": "none"}}
	})
	ctx, cancel := context.WithTimeout(background, time.Hour)
	defer cancel()
	_, err := client.Acquire(ctx, "a")
	wantError(t, err, nil)
	_, err = client.Acquire(background, "b", WithWait(time.Minute))
	wantError(t, err, ErrBadRequest)
	_, err = client.Acquire(background, "c") // A wait without a limit cannot be halved.
	wantError(t, err, ErrBadRequest)
}

func TestTheCauseOfAContextIsNoAnswer(t *testing.T) {
	node, client := start(t)
	ctx, cancel := withCancelCause(background)
	sibling := (&refusal{Code: "WAIT_TIMEOUT", Outcome: "none"}).toError()
	node.scripts.Store("/acquire", func(r *http.Request) object {
		cancel(sibling)
		return silence(r)
	})
	_, err := client.Acquire(ctx, "a", WithWait(time.Minute))
	wantError(t, err, context.Canceled)
	if errors.Is(err, ErrLockBusy) {
		t.Fatal(err)
	}
	waitFor(t, "the cancel", func() bool { return node.saw("DELETE /v1/requests/") == 1 })
}

func TestOnlyAWaitBehindAnotherClaimTakesASessionWithItsTTL(t *testing.T) {
	_, client := start(t)
	var ttls []int64
	for _, seconds := range []time.Duration{600, 600, 600, 601, 602, 700, 650, 800} {
		lease, err := client.Acquire(background, "a", WithTTL(seconds*time.Second))
		wantError(t, err, nil)
		ttls = append(ttls, lease.session.firstTTLMs/1000)
	}
	if fmt.Sprint(ttls) != "[3600 600 600 601 602 700 700 700]" {
		t.Fatal(ttls)
	}
}

func TestAWaitTakesTheDefaultTTLOfTheLeaseAheadOfIt(t *testing.T) {
	node, client := start(t)
	node.scripts.Store("/acquire", func(r *http.Request) object {
		key := bodyOf(r)["request_id"]
		return object{
			"request_id": key, "lease_id": key, "held": true, "names": []string{"a"}, "ttl_ms": 9e5,
			"expires_at": 9e5,
		}
	})
	_, _ = client.Acquire(background, "a")
	lease, err := client.Acquire(background, "a")
	if err != nil || lease.session.firstTTLMs != 9e5 {
		t.Fatal(err)
	}
}

func TestAWaitAvoidsASharedSessionThatALongerWaitMayRaise(t *testing.T) {
	node, client := start(t)
	node.scripts.Store("/long/", queued)
	acquireAsync(background, client, "long", WithTTL(2*time.Hour))
	waitFor(t, "the long wait", func() bool { return node.saw("/long/") == 1 })
	first, _ := client.Acquire(background, "a")
	if lease, err := client.Acquire(background, "a"); err != nil || lease.session == first.session {
		t.Fatal(err)
	}
}

// withLongDefault is a grant under a policy whose default TTL exceeds that of a new session.
func withLongDefault(r *http.Request) object {
	key := bodyOf(r)["request_id"]
	return object{
		"request_id": key, "lease_id": key, "held": true, "names": []string{"reports"},
		"ttl_ms": 7.2e6, "expires_at": 7.2e6,
	}
}

// sessionOfWait returns the session of an acquire that stands behind another one.
func sessionOfWait(t *testing.T, client *Client, name string) *session {
	t.Helper()
	_, err := client.Acquire(background, name)
	wantError(t, err, nil)
	lease, err := client.Acquire(background, name)
	wantError(t, err, nil)
	return lease.session
}

func TestAWaitAvoidsASharedSessionThatAGrantHasRaised(t *testing.T) {
	node, client := start(t)
	node.scripts.Store("/reports/acquire", withLongDefault)
	report, err := client.Acquire(background, "reports")
	wantError(t, err, nil)
	wantError(t, report.Release(background), nil)
	if s := sessionOfWait(t, client, "a"); s == report.session || s.firstTTLMs != 3.6e6 {
		t.Fatal("the wait would outlive the lease ahead of it")
	}
	if sessionOfWait(t, client, "reports") != report.session {
		t.Fatal("a wait with the raised TTL took a further session")
	}
}

func TestAWaitAvoidsAFurtherSessionThatAGrantHasRaised(t *testing.T) {
	node, client := start(t)
	// This raises the shared session, and does not show the lock's default TTL.
	_, err := client.Acquire(background, "reports", WithTTL(3*time.Hour))
	wantError(t, err, nil)
	node.scripts.Store("/reports/acquire", withLongDefault)
	report, err := client.Acquire(background, "reports")
	wantError(t, err, nil)
	s := sessionOfWait(t, client, "a")
	if s == report.session || s.firstTTLMs != 3.6e6 {
		t.Fatal("the wait would outlive the lease ahead of it")
	}
	if sessionOfWait(t, client, "b") != s || node.saw("POST /v1/sessions?") != 3 {
		t.Fatal("the next wait did not share that session")
	}
}

func TestARefusedFurtherSessionLeavesTheSharedOne(t *testing.T) {
	node, client := start(t)
	first, _ := client.Acquire(background, "a")
	node.scripts.Store("POST /v1/sessions?", refuse("LIMIT", ""))
	for count := 0; count < 2; count++ {
		lease, err := client.Acquire(background, "a", WithTTL(time.Minute))
		if err != nil || lease.session != first.session {
			t.Fatal(err)
		}
	}
	if count := node.saw("POST /v1/sessions?"); count != 2 {
		t.Fatal(count, "sessions were asked for")
	}
}

func TestManyWaitsShareFewConnectionsAndAreCancelledTogether(t *testing.T) {
	node, client := start(t)
	const waiters = 300
	var cancelled sync.Map
	gate := make(chan struct{})
	node.scripts.Store("/acquire", queued)
	node.scripts.Store("/v1/requests/", func(r *http.Request) object {
		<-gate
		keys, _ := bodyOf(r)["request_ids"].([]any)
		for _, key := range keys {
			cancelled.Store(key, true)
		}
		if keys == nil {
			cancelled.Store(r.URL.Path, true)
			return object{"cancelled": true, "request_id": path.Base(r.URL.Path)}
		}
		return object{"results": make([]object, len(keys))}
	})
	ctx, cancel := context.WithCancel(background)
	var results []func() (*Lease, error)
	for count := 0; count < waiters; count++ {
		results = append(results, acquireAsync(ctx, client, fmt.Sprint(count)))
	}
	waitFor(t, "all waits", func() bool { return node.saw("/acquire") == waiters })
	waitFor(t, "few connections", func() bool { return node.connections.Load() <= 16 })
	cancel()
	for _, result := range results {
		_, err := result()
		wantError(t, err, context.Canceled)
	}
	close(gate)
	waitFor(t, "all cancels", func() bool {
		count := 0
		cancelled.Range(func(_, _ any) bool { count++; return true })
		return count == waiters
	})
	if count := node.saw("DELETE /v1/requests/"); count > 2*workersMax {
		t.Fatal(count, "waits were cancelled one by one")
	}
}

func TestAWaitBehindAnotherEndsInTimeWithoutALane(t *testing.T) {
	node, client := start(t)
	_, _ = client.Acquire(background, "a")
	holdBatches(client)
	_, err := client.Acquire(background, "a", WithWait(time.Millisecond))
	wantError(t, err, ErrWaitTimeout)
	if node.saw("/acquire") != 1 {
		t.Fatal("the wait was sent")
	}
}

func TestEndpointsOfTwoClustersAreRefused(t *testing.T) {
	one, _ := start(t)
	two, _ := start(t)
	config := Config{Endpoints: []string{one.URL, two.URL}, Timeout: time.Hour}
	one.scripts.Store("/v1/shards", func(*http.Request) object {
		return object{"shards": nil, "cluster_id": "one"}
	})
	two.scripts.Store("/v1/shards", func(*http.Request) object {
		return object{"shards": nil, "cluster_id": "two"}
	})
	_, err := Connect(background, config)
	wantError(t, err, ErrBadRequest)
	two.scripts.Store("/v1/shards", func(*http.Request) object {
		return object{
			"shards": []object{{"name": "main", "cluster_id": "one"}}, "cluster_id": "two",
		}
	})
	client, err := Connect(background, config)
	wantError(t, err, nil)
	wantError(t, client.Close(), nil)
}
