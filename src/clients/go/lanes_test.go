package holdfast

import (
	"strings"
	"testing"
	"time"
)

var sameCredential = &credential{}

func turnOf(shard string, p priority, isBatchable bool) *turn {
	return &turn{
		request: &request{shard: shard, priority: p}, credential: sameCredential,
		isBatchable: isBatchable, wake: make(chan struct{}, 1),
	}
}

// queue returns a turn that has a lane if one is free, and stays queued otherwise.
func queue(l *lanes, shard string, p priority, isBatchable bool) *turn {
	own := turnOf(shard, p, isBatchable)
	l.queueLocked(own)
	l.openLocked()
	return own
}

// send gives a lane to one batch of this many calls.
func send(l *lanes, shard string, calls int) {
	first := queue(l, shard, ordinary, true)
	for count := 1; count < calls; count++ {
		queue(l, shard, ordinary, true)
	}
	l.take(first, &batch{}, true, batchBytesMax)
}

func TestLanesGoToAShardWithoutAnyAndThenToUrgentRequests(t *testing.T) {
	l, main := &lanes{queues: map[laneKey]*laneQueues{}}, laneKey{shard: "main"}
	for count := 0; count < lanesLeast; count++ {
		queue(l, "main", ordinary, false)
	}
	if l.enter(background, background, turnOf("main", urgent, false), 0) ||
		!l.enter(background, background, turnOf("other", ordinary, false), 0) {
		t.Fatal("the wrong shard got a lane")
	}
	l.leave(laneKey{shard: "other"}, 1, false)
	var queued [laneless]*turn
	for p := range queued {
		queued[p] = queue(l, "main", priority(p), false)
	}
	l.leave(main, 1, false)
	if queued[ordinary].isOpen || !queued[urgent].isOpen {
		t.Fatal("the urgent request did not go first")
	}
	for count := 0; count < 100; count++ {
		queue(l, "main", behind, false)
	}
	for count := 0; count < 3; count++ {
		l.leave(main, 1, false)
	}
	if !queued[ordinary].isOpen || !queued[mayWait].isOpen || !queued[behind].isOpen {
		t.Fatal("the kinds did not take turns")
	}
	l.leave(main, 1, true)
	if l.limit() != lanesLeast+1 {
		t.Fatal("served work with a backlog added no lane")
	}
}

func TestBatchesHoldUpNeitherARenewalNorAnotherShard(t *testing.T) {
	l := &lanes{queues: map[laneKey]*laneQueues{}}
	l.roundTrip.Store(int64(2 * nearTime))
	for count := 0; count < lanesLeast; count++ {
		send(l, "dead", 10)
	}
	if l.busy != lanesLeast || queue(l, "dead", ordinary, true).isOpen {
		t.Fatal("batches do not have all the lanes, but", l.busy)
	}
	for count := 0; count < lanesLeast/2; count++ {
		if !queue(l, "dead", urgent, false).isOpen {
			t.Fatal("a renewal waits behind a batch")
		}
	}
	if !queue(l, "live", ordinary, true).isOpen {
		t.Fatal("one shard waits for another")
	}
}

func TestAFewCallsWaitForALargeBatchOnlyNearby(t *testing.T) {
	l := &lanes{queues: map[laneKey]*laneQueues{}}
	send(l, "main", 3*inFlightPerQueued)
	first := queue(l, "main", ordinary, true)
	queue(l, "main", ordinary, true)
	if first.isOpen {
		t.Fatal("two calls began a batch of their own")
	}
	queue(l, "main", ordinary, true)
	if !first.isOpen || len(l.take(first, &batch{}, true, batchBytesMax)) != 3 {
		t.Fatal("three calls did not go together")
	}
	l.roundTrip.Store(int64(2 * nearTime))
	if !queue(l, "main", ordinary, true).isOpen {
		t.Fatal("a call waits for a long round trip")
	}
}

func TestACallDoesNotWaitLongForABatchThatIsStuck(t *testing.T) {
	l := &lanes{queues: map[laneKey]*laneQueues{}}
	send(l, "main", 100)
	own := turnOf("main", urgent, true)
	own.request.calledAt = now()
	if !l.enter(background, background, own, now()+time.Minute) {
		t.Fatal("the call got no lane")
	}
}

func TestABatchTakesReleasesFirstAndStaysWithinTheLimitsOfANode(t *testing.T) {
	l := &lanes{queues: map[laneKey]*laneQueues{}}
	first := queue(l, "main", ordinary, true)
	for count := 0; count < 1000; count++ {
		queue(l, "main", ordinary, true).request.subject = strings.Repeat("n", 256)
	}
	release := queue(l, "main", urgent, true)
	members, bytes := l.take(first, &batch{}, true, batchBytesMax), 0
	for _, each := range members {
		bytes += itemBytes(each.request)
	}
	if len(members) < 10 || members[1] != release || bytes > batchBytesMax {
		t.Fatal("the batch has", len(members), "calls and", bytes, "bytes")
	}
}

func TestOverdueCallsThatDoNotFitIntoOneBatchAllGo(t *testing.T) {
	l := &lanes{queues: map[laneKey]*laneQueues{}}
	send(l, "main", 100)
	var calls []*turn
	for count := 0; count < 7; count++ {
		calls = append(calls, queue(l, "main", ordinary, true))
		calls[count].request.subject = strings.Repeat("n", batchBytesMax/4/escapeBytesMax)
	}
	l.onOverdue(calls[0])
	for at, own := range calls {
		if !own.isOpen {
			t.Fatal("call", at, "waits for the batch that is stuck")
		} else if own.batch == nil {
			l.take(own, &batch{}, true, batchBytesMax)
		}
	}
	if queue(l, "main", ordinary, true).isOpen {
		t.Fatal("a later call counts as overdue")
	}
}

func TestReleasesHaveTheirOwnBatchWhileAnswersAreSlow(t *testing.T) {
	l := &lanes{queues: map[laneKey]*laneQueues{}}
	l.roundTrip.Store(int64(2 * nearTime))
	acquire := queue(l, "main", ordinary, true)
	others := []*turn{queue(l, "main", ordinary, true), queue(l, "main", ordinary, true)}
	release := queue(l, "main", urgent, true)
	queue(l, "main", urgent, true)
	members := l.take(acquire, &batch{}, true, batchBytesMax)
	if len(members) != 3 || others[1].batch != acquire.batch {
		t.Fatal("the acquires have no batch of their own")
	}
	queue(l, "main", ordinary, true)
	if !release.isOpen || len(l.take(release, &batch{}, true, batchBytesMax)) != 2 {
		t.Fatal("the releases have no batch of their own")
	}
}

func TestABatchYieldsOnlyToTheLastFewCallersOfTheOneBefore(t *testing.T) {
	l, key := &lanes{queues: map[laneKey]*laneQueues{}}, laneKey{"main", true}
	first := queue(l, "main", ordinary, true)
	l.resume(key, 20)
	l.resume(key, -20)
	for calls := 1; calls <= 21; calls++ {
		if l.lacksFew(key) != (16 < calls && calls < 20) {
			t.Errorf("with %d of 20 calls, lacksFew is %v", calls, l.lacksFew(key))
		}
		queue(l, "main", ordinary, true)
	}
	l.take(first, &batch{}, true, batchBytesMax)
	for calls := 1; calls < 20; calls++ {
		queue(l, "main", ordinary, true)
		if l.lacksFew(key) {
			t.Fatal("a later batch yields to the same callers")
		}
	}
}
