// Sends the acquires and releases that wait for a lane together, as one request.
//
// A batch is one attempt of each of its calls, and only ever the first. Each call reads its own
// result, and goes on alone by the rules of transport.call.
//
// Invariant: a call that has joined a batch is in doubt, unless a node has said what became of its
// item. For example, A and B are in one batch, and A's context ends. The batch goes on for B, so
// A's lock may yet be granted. A therefore returns in doubt, and its session cancels the acquire.

package holdfast

import (
	"context"
	"encoding/json"
	"net/http"
	"runtime"
	"sync"
)

// batch is one request for several calls. Its first call holds the lane.
type batch struct {
	request
	route   *route
	shared  *attempt // The calls share this as their attempt, and none changes it.
	at      int      // This is the position of its endpoint in the route.
	bytes   int      // This is the sum of its items' itemBytes.
	results batchResults
	// Read the request, the results and the fault only after done is closed.
	done  chan struct{}
	fault *Error

	// The first call holds mu while it reads the requests of the others.
	mu      sync.Mutex
	takenAt instant
	callers int // This many have not left.
	cancel  func()
}

type batchResults struct {
	Results  []json.RawMessage
	Statuses []int
}

// offer lets the first attempt of a call join a batch, if it can be an item.
//
// TokenFunc may give each caller its own token, so each asks for it before it joins others. No lane
// bounds those calls, so a caller that finds many of them under way goes alone.
func (t *transport) offer(ctx context.Context, own *turn, route *route) {
	if !isItem(own.request) || !route.takesBatches() {
		return
	}
	defer t.asking.Add(-1)
	if t.asking.Add(1) <= lanesLeast || !t.config.canChange() {
		if t.config.TokenFunc != nil {
			var end func()
			ctx, _, end = t.interruptible(ctx, own.request)
			defer end()
		}
		given := t.credentials.current(ctx)
		own.credential, own.isBatchable = &given, given.fault == nil
		own.lingers = own.isBatchable && own.request.mayLinger
		own.request.mayLinger = false
	}
}

// gather makes the call that has a lane the first of a batch, if other calls are queued.
func (t *transport) gather(ctx context.Context, first *turn, route *route, at int) {
	if first.overlaps {
		t.yieldToCallers(first.key())
	}
	b := &batch{route: route, at: at}
	b.mu.Lock()
	mayTake := ctx.Err() == nil && route.takesBatches()
	members := t.lanes.take(first, b, mayTake, route.batchBytes(at))
	if len(members) == 1 {
		b.mu.Unlock()
		return
	}
	root := context.Background()
	if isOfClose(ctx) {
		root = closing
	}
	shared, cancel := context.WithCancel(root)
	b.shared = &attempt{route: route}
	b.done, b.takenAt, b.callers, b.cancel = make(chan struct{}), now(), len(members), cancel
	items := b.fill(members)
	b.mu.Unlock()
	for _, m := range members[1:] {
		// The others sleep on until the answer, unless they may have to give up before it.
		if m.timeoutAt(b.takenAt) < b.timeout {
			notify(m.wake)
		}
	}
	go t.sendBatch(shared, b, members, items)
}

// yieldToCallers lets the callers that one response has woken queue their next calls. If the last
// few missed the batch, they would wait for its answer while the leader waits for them.
func (t *transport) yieldToCallers(key laneKey) {
	runtime.Gosched()
	for until := now() + stragglerTime; t.lanes.lacksFew(key) && now() < until; {
		runtime.Gosched()
	}
}

// fill makes the batch's request. It encodes the terms of the calls, which may leave afterwards.
func (b *batch) fill(members []*turn) []batchItem {
	first, items := members[0].request, make([]batchItem, len(members))
	b.request = request{
		method: "POST", path: batchPath, answer: &b.results,
		expects: "statuses", shard: first.shard, secret: first.secret,
		credential: members[0].credential, attempt: &attempt{route: b.route},
	}
	singles := singlesMax
	for at, m := range members {
		b.bytes += itemBytes(m.request)
		m.request.beforeSend(b.takenAt, singles)
		if m.request.sequence > 0 {
			singles = itemSinglesMax
		}
		items[at] = itemOf(m.request, first.secret)
		b.timeout = greater(b.timeout, m.timeoutAt(b.takenAt))
	}
	var err error
	if b.encoded, err = encode(object{"requests": items}); err != nil {
		panic("holdfast: an item has only texts and numbers: " + err.Error())
	}
	return items
}

func (t *transport) sendBatch(ctx context.Context, b *batch, members []*turn, items []batchItem) {
	defer b.cancel()
	b.fault = t.send(ctx, b.route.endpoints[b.at], &b.request, b.timeout)
	statuses, isServed := b.results.Statuses, false
	if b.fault == nil && (len(statuses) != len(items) || len(b.results.Results) != len(items)) {
		b.fault = newError("NO_QUORUM", "its answer is that of another batch")
	}
	for at := 0; b.fault == nil && at < len(items) && !isServed; at++ {
		isServed = items[at].Acquire != nil && statuses[at] == http.StatusOK
	}
	key := laneKey{b.shard, true}
	b.mu.Lock()
	if b.fault == nil {
		t.measure(b.takenAt)
		b.route.onBatchServed(b.at, b.bytes)
	} else if t.closed.Err() == nil && !b.isOrdinaryFault() {
		t.log.debug("a batch failed, so calls go alone for a while", "error", b.fault)
		b.route.pauseBatches(b.at, b.bytes, b.status/100 == 4)
	}
	t.lanes.resume(key, b.callers)
	close(b.done)
	b.mu.Unlock()
	t.lanes.leave(key, len(members), isServed)
	for _, m := range members[1:] {
		notify(m.wake)
	}
}

// isOrdinaryFault is true if a node has refused the batch as it would have each of its calls.
// OVERLOADED may be that of the queue of batches, which a release should not wait for.
func (b *batch) isOrdinaryFault() bool {
	code := b.fault.refusal.Code
	isRetried := b.fault.isTemporary() || b.fault.Is(ErrUnauthenticated)
	return code != "" && code != "OVERLOADED" && isRetried
}

// outcome waits for the batch, and leaves the call's request as an attempt of its own would have.
// With isRefused, something has answered that does not take batches, so the call must go alone.
func (t *transport) outcome(
	ctx context.Context, m *turn,
) (fault *Error, began instant, isRefused bool) {
	b, r := m.batch, m.request
	b.mu.Lock()
	began = b.takenAt
	b.mu.Unlock()
	r.endpoint, r.sentAt = b.route.endpoints[b.at], began
	r.attempt = b.shared
	if !await(ctx, ctx, b.done, began+m.timeoutAt(began)) && b.leave() {
		r.isInDoubt = true
		return unansweredError(), began, false
	}
	defer t.lanes.resume(m.key(), -1)
	r.header, r.peer = b.header, b.peer
	if b.attempt.movesTo != "" {
		r.attempt = &attempt{route: b.route, movesTo: b.attempt.movesTo}
	}
	if b.fault != nil {
		r.isInDoubt = r.isInDoubt || b.isInDoubt
		own := *b.fault
		return &own, began, b.status != 0 && !b.isOrdinaryFault()
	}
	r.sentAt = b.sentAt
	fault, err := r.readAnswer(b.results.Statuses[m.at], b.results.Results[m.at])
	r.noteSent(fault)
	if err != nil {
		return explain(err), began, true
	}
	if fault != nil && fault.refusal.Field == "requests" {
		// The item has held up the others, and later ones for its lock would too.
		b.route.pauseBatches(b.at, 0, false)
		return fault, began, true
	}
	return fault, began, false
}

// leave returns false if the batch has just ended. Otherwise it ends with its last caller.
func (b *batch) leave() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	select {
	case <-b.done:
		return false
	default:
	}
	b.callers--
	if b.callers == 0 {
		b.cancel()
	}
	return true
}
