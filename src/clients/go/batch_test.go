package holdfast

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

const overlapping = 20

// holdBatches keeps batchable calls queued until the function that it returns is called.
func holdBatches(client *Client) (open func()) {
	key := laneKey{mainShard, true}
	client.lanes.resume(key, 1)
	return func() { client.lanes.resume(key, -1) }
}

func queuedOf(client *Client) int {
	client.lanes.mu.Lock()
	defer client.lanes.mu.Unlock()
	return client.lanes.queues[laneKey{mainShard, true}].queued()
}

type acquired struct {
	lease *Lease
	err   error
}

// together sends one batch with an acquire for each context. The locks are named 0, 1 and so on.
func together(t *testing.T, client *Client, contexts ...context.Context) (results []chan acquired) {
	t.Helper()
	_, err := client.Acquire(background, "first")
	wantError(t, err, nil)
	defer holdBatches(client)()
	for at, ctx := range contexts {
		result := make(chan acquired, 1)
		results = append(results, result)
		go func(ctx context.Context, name string) {
			lease, err := client.Acquire(ctx, name)
			result <- acquired{lease, err}
		}(ctx, fmt.Sprint(at))
		waitFor(t, "the call to queue", func() bool { return queuedOf(client) == len(results) })
	}
	return results
}

func many(ctx context.Context) (contexts []context.Context) {
	for len(contexts) < overlapping {
		contexts = append(contexts, ctx)
	}
	return contexts
}

func wantGrants(t *testing.T, results []chan acquired, from int) {
	t.Helper()
	for at := from; at < len(results); at++ {
		if result := <-results[at]; result.err != nil || result.lease.Name() != fmt.Sprint(at) {
			t.Fatal("call", at, "got", result)
		}
	}
}

func drop(_ http.ResponseWriter, r *http.Request) {
	_, _ = io.ReadAll(r.Body)
	panic(http.ErrAbortHandler)
}

// isPaused stays true until a batch is served.
func isPaused(client *Client) bool {
	route := client.route(mainShard)
	route.mu.Lock()
	defer route.mu.Unlock()
	return route.batchPauses[0].length > 0
}

func onBatch(node *fakeNode, handler http.HandlerFunc) { node.onBatch.Store(&handler) }

func TestOverlappingCallsShareARequestAndGetTheirOwnResults(t *testing.T) {
	node, client := start(t)
	node.scripts.Store("/locks/0/", func(*http.Request) object {
		return object{"error": object{"code": "LOCK_BUSY", "name": "held", "outcome": "none"}}
	})
	results := together(t, client, many(background)...)
	wantError(t, (<-results[0]).err, ErrLockBusy)
	wantGrants(t, results, 1)
	if node.batches.Load() == 0 || node.saw("/v1/requests/") > 0 {
		t.Fatal("there were", node.batches.Load(), "batches, or a refused call was cancelled")
	}
}

func TestALoneCallGoesAlone(t *testing.T) {
	node, client := start(t)
	for count := 0; count < overlapping; count++ {
		lease, err := client.Acquire(background, "a")
		wantError(t, err, nil)
		wantError(t, lease.Release(background), nil)
	}
	if node.batches.Load() > 0 {
		t.Fatal("a batch was sent")
	}
}

func TestACancelledCallIsInDoubtAndCancelsNoOther(t *testing.T) {
	node, client := start(t)
	answer := make(chan struct{})
	node.scripts.Store("/locks/0/", func(*http.Request) object { <-answer; return nil })
	// The first call has the lane, and has sent the batch.
	ctx, cancel := context.WithCancel(background)
	results := together(t, client, append([]context.Context{ctx}, many(background)...)...)
	waitFor(t, "the batch", func() bool { return node.saw("/locks/0/") > 0 })
	cancel()
	wantError(t, (<-results[0]).err, context.Canceled)
	waitFor(t, "its cancel", func() bool { return node.saw("DELETE /v1/requests/") == 1 })
	close(answer)
	wantGrants(t, results, 1)
}

func TestAnUnansweredBatchLeavesEveryCallInDoubt(t *testing.T) {
	node, client := start(t)
	onBatch(node, drop)
	node.scripts.Store("/acquire", func(r *http.Request) object {
		if strings.Contains(r.URL.Path, "first") {
			return nil
		}
		return refuse("FORBIDDEN", "")(r)
	})
	node.scripts.Store("/v1/requests/cancel", refuse("NOT_FOUND", ""))
	node.scripts.Store("DELETE /v1/requests/", func(r *http.Request) object {
		return object{"cancelled": true, "request_id": strings.Split(r.URL.Path, "/")[3]}
	})
	for _, result := range together(t, client, many(background)...) {
		wantError(t, (<-result).err, ErrForbidden)
	}
	// The refusal of a retry does not show that the batch had no effect.
	waitFor(t, "the cancels", func() bool {
		return node.saw("DELETE /v1/requests/") == overlapping
	})
}

func TestCallsGoAloneWhereBatchesAreRefused(t *testing.T) {
	page := func(status int, text string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			_, _ = io.WriteString(w, text)
		}
	}
	for name, handler := range map[string]http.HandlerFunc{
		"a rewritten path":     page(404, `{"error":{"code":"NOT_FOUND","outcome":"none"}}`),
		"a full queue":         page(429, `{"error":{"code":"OVERLOADED","outcome":"none"}}`),
		"a proxy's rule":       page(403, "<h1>Forbidden</h1>"),
		"a proxy's size":       page(413, ""),
		"no backend":           page(503, "<h1>Unavailable</h1>"),
		"a page to sign in":    page(200, "<h1>Sign in</h1>"),
		"another batch":        page(200, `{"results":[{"held":true}],"statuses":[200]}`),
		"a dropped connection": drop,
	} {
		handler := handler
		t.Run(name, func(t *testing.T) {
			node, client := start(t)
			onBatch(node, handler)
			wantGrants(t, together(t, client, many(background)...), 0)
			if node.batches.Load() != 1 || !isPaused(client) {
				t.Fatal("batches were not paused, after", node.batches.Load())
			}
			if sent := node.saw("/acquire"); sent != overlapping+1 {
				t.Fatal("the calls had", sent, "request ids")
			}
		})
	}
}

func TestABatchThatAllItsCallsHaveLeftCountsAsFailed(t *testing.T) {
	node, client := start(t)
	node.scripts.Store("/locks/0/", silence)
	ctx, cancel := context.WithCancel(background)
	together(t, client, ctx, ctx)
	waitFor(t, "the batch", func() bool { return node.saw("/locks/0/") > 0 })
	cancel()
	waitFor(t, "the pause", func() bool { return isPaused(client) })
}

func TestAnItemThatANodeGivesUpGoesAloneAndPausesBatches(t *testing.T) {
	node, client := start(t)
	var isRefused atomic.Bool
	node.scripts.Store("/locks/0/", func(*http.Request) object {
		if isRefused.Swap(true) {
			return nil
		}
		failure := object{"code": "UNKNOWN_OUTCOME", "field": "requests", "outcome": "unknown"}
		return object{"error": failure}
	})
	wantGrants(t, together(t, client, background, background), 0)
	if !isPaused(client) {
		t.Fatal("the next batch would be held up too")
	}
}

func TestCloseEndsTheContextOfTokenFunc(t *testing.T) {
	type blockKey struct{}
	asked, ended := make(chan struct{}), make(chan error, 1)
	_, client := startWith(t, Config{TokenFunc: func(ctx context.Context) (string, error) {
		if ctx.Value(blockKey{}) != nil && len(ended) == 0 {
			close(asked)
			<-ctx.Done()
			ended <- ctx.Err()
		}
		return "token", nil
	}})
	_, err := client.Acquire(background, "first")
	wantError(t, err, nil)
	client.credentials.token.mu.Lock()
	client.credentials.token.value = "" // Without a former token, the call has the whole timeout.
	client.credentials.token.mu.Unlock()
	go func() { _, _ = client.Acquire(context.WithValue(background, blockKey{}, true), "a") }()
	<-asked
	wantError(t, client.ReleaseAllAndClose(), nil)
	waitFor(t, "the end of its context", func() bool { return len(ended) > 0 })
}

func TestTheGrantsOfCancelledCallsAreReleasedTogether(t *testing.T) {
	node, client := start(t)
	lease, err := client.Acquire(background, "first")
	wantError(t, err, nil)
	node.scripts.Store("/v1/requests/cancel", func(r *http.Request) object {
		var results []object
		for _, id := range bodyOf(r)["request_ids"].([]any) {
			results = append(results, object{"lease_id": id})
		}
		return object{"results": results}
	})
	s, open := lease.session, holdBatches(client)
	s.chores.mu.Lock()
	for len(s.chores.unwanted) < overlapping {
		s.chores.unwanted = append(s.chores.unwanted, terms{RequestID: newKey()})
	}
	s.addWorkerLocked()
	s.chores.mu.Unlock()
	waitFor(t, "the releases to queue", func() bool { return queuedOf(client) == overlapping })
	open()
	waitFor(t, "the releases", func() bool { return node.saw("DELETE /v1/leases/") == overlapping })
}

func TestTheResultsOfAnotherBatchAreNotTaken(t *testing.T) {
	node, client := start(t)
	onBatch(node, func(w http.ResponseWriter, _ *http.Request) {
		other := object{"held": true, "request_id": "other", "names": []string{"other"}}
		answer := object{"results": []any{other, other}, "statuses": []int{200, 200}}
		_ = json.NewEncoder(w).Encode(answer)
	})
	wantGrants(t, together(t, client, background, background), 0)
}

func TestEachCallIsSentWithItsOwnToken(t *testing.T) {
	type tokenKey struct{}
	node, client := startWith(t, Config{TokenFunc: func(ctx context.Context) (string, error) {
		return fmt.Sprint("token-", ctx.Value(tokenKey{})), nil
	}})
	var tokens sync.Map
	node.scripts.Store("/acquire", func(r *http.Request) object {
		tokens.Store(strings.Split(r.URL.Path, "/")[3], r.Header.Get("Authorization"))
		return nil
	})
	var contexts []context.Context
	for at := 0; at < overlapping; at++ {
		contexts = append(contexts, context.WithValue(background, tokenKey{}, at%2))
	}
	wantGrants(t, together(t, client, contexts...), 0)
	for at := range contexts {
		if token, _ := tokens.Load(fmt.Sprint(at)); token != fmt.Sprint("Bearer token-", at%2) {
			t.Error("call", at, "was sent with", token)
		}
	}
	if node.batches.Load() == 0 {
		t.Error("the calls with the same token were not batched")
	}
}

func TestCloseEndsTheCallsOfABatch(t *testing.T) {
	node, client := start(t)
	node.scripts.Store("/locks/0/", silence)
	results := together(t, client, background, background)
	waitFor(t, "the batch", func() bool { return node.saw("/locks/0/") > 0 })
	client.SetStopTime(0)
	wantError(t, client.Close(), nil)
	wantError(t, (<-results[0]).err, ErrClosed)
}

func TestNoItemIsLargerThanItsBound(t *testing.T) {
	const most, text = math.MaxInt64, "\x00<\u2028\xff"
	longest := &terms{
		RequestID: newKey(), SessionID: newKey() + "00", AnswerQueued: true, WaitMs: most,
		TTLMs: most, HoldMsMin: most, HoldMsMax: most, LockDelayMs: most, Mode: Semaphore,
		Permits: math.MaxInt32, Capacity: math.MaxInt32, Metadata: "\x00", Owner: "\x00",
		MoreNames: []string{text}, Within: "\x00",
	}
	r := &request{subject: "\x00", body: longest, secret: newKey()}
	if written, _ := json.Marshal(itemOf(r, "")); len(written) > itemBytes(r) {
		t.Fatal("the item has", len(written), "bytes, and its bound is", itemBytes(r))
	}
}

// Under the race detector, this covers calls that leave a batch at any moment.
func TestCallsThatComeAndGoLeaveNoLaneTaken(t *testing.T) {
	node, client := start(t)
	var callers sync.WaitGroup
	var grants atomic.Int32
	for caller := 0; caller < 2*overlapping; caller++ {
		callers.Add(1)
		go func(name string, leaves bool) {
			defer callers.Done()
			for round := 0; round < 30; round++ {
				ctx, cancel := context.WithCancel(background)
				if leaves {
					go cancel()
				}
				if lease, err := client.Acquire(ctx, fmt.Sprint(name, "-", round)); err == nil {
					grants.Add(1)
					_ = lease.Release(ctx)
				}
				cancel()
			}
		}(fmt.Sprint(caller), caller%2 == 0)
	}
	callers.Wait()
	waitFor(t, "the lanes", func() bool {
		client.lanes.mu.Lock()
		defer client.lanes.mu.Unlock()
		s := client.lanes.queues[laneKey{mainShard, true}]
		return s.busy == 0 && s.inFlight == 0 && s.resuming == 0 && !s.isGathering
	})
	if grants.Load() < 30*overlapping || node.batches.Load() == 0 {
		t.Fatal("there were", grants.Load(), "grants and", node.batches.Load(), "batches")
	}
}

func TestBatchesShrinkBehindALimitOnTheirSize(t *testing.T) {
	r := newRoute([]string{"a"})
	r.pauseBatches(0, 40_000, true)
	r.onBatchServed(0, 1_000)
	if r.batchPauses[0].length == 0 || r.batchBytes(0) != 20_000 {
		t.Fatal("a small batch has ended the pause, or the next may be as large:", r.batchPauses)
	}
	r.onBatchServed(0, 40_000)
	if !r.takesBatches() || r.batchBytes(0) != batchBytesMax {
		t.Fatal("a batch of the refused size has not ended the pause")
	}
}

func TestALookupAndAReadWaitForNoOtherShard(t *testing.T) {
	node, client := start(t)
	client.noteShard("known", mainShard)
	node.scripts.Store("/v1/shards?name=", always(object{"lock": object{"shard": "eu"}}))
	node.scripts.Store("GET /v1/locks/new", always(object{"holders": nil}))
	node.scripts.Store("GET /v1/locks/known", silence)
	override(t, &attemptTime, time.Hour)
	// The readers use attemptTime, so they must end before it is restored.
	var readers sync.WaitGroup
	defer readers.Wait()
	ctx, cancel := context.WithCancel(background)
	defer cancel()
	for count := 0; count < lanesLeast; count++ {
		readers.Add(1)
		go func() {
			defer readers.Done()
			_, _ = client.Get(ctx, "known")
		}()
	}
	waitFor(t, "main to take all lanes", func() bool {
		client.lanes.mu.Lock()
		defer client.lanes.mu.Unlock()
		return client.lanes.busy == lanesLeast
	})
	take(t, client, "new")
	_, err := client.Get(ctx, "new")
	wantError(t, err, nil)
}
