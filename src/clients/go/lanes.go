// Bounds the requests in flight, and so the connections of a client. A request takes one lane, and
// so does a batch.

package holdfast

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

const (
	lanesLeast  = 8
	lanesMost   = 128
	manyWaiters = 64 // With this many waiting acquires, the number of lanes stays at its minimum.
	// A further batch begins when one call is queued for this many in flight. A small batch costs
	// the cluster a whole commit, so a few calls do better to go with the next large one.
	inFlightPerQueued = 4
	// No call waits for that batch for longer than this, nor at all if round trips take longer.
	nearTime = 20 * time.Millisecond
	// When nearly all callers of the last batch are back, the next waits this long for the rest.
	stragglerTime = 100 * time.Microsecond
)

// An exclusive acquire behind two claims of this client waits this long for a call to go with,
// which is usually the next release. A hand-over then costs one request and one commit. Behind
// only one claim, the lock could be free meanwhile.
var acquireLingerTime = 3 * time.Millisecond

// priority says when a request gets its lane. The first three take turns, so that a burst of one
// starves no other.
type priority int

const (
	ordinary priority = iota
	mayWait
	behind   // This acquire waits behind another claim of the client.
	urgent   // What keeps or frees a lease goes before new acquires.
	laneless // A renewal or a stream takes no lane, so it never waits for one.
)

type lanes struct {
	more      atomic.Int64 // There are this many lanes beyond the least.
	waiting   atomic.Int64 // This many acquires are in a lock's queue, or will be.
	roundTrip atomic.Int64 // This is the recent time of a request in ns.

	mu   sync.Mutex
	busy int
	// This many lanes have a request that cannot be batched. While they are few, an urgent one such
	// as a renewal gets a lane beyond the limit, so it never waits behind batches.
	busyAlone int
	queues    map[laneKey]*laneQueues
	near      sharedTimer
}

type laneKey struct {
	shard       string
	isBatchable bool
}

type laneQueues struct {
	laneKey
	busy     int
	inFlight int // The busy lanes have this many calls.
	queues   [laneless][]*turn
	last     priority // This kind had the last turn.
	// A call has been given a lane, and has yet to take the queued calls along.
	isGathering bool
	// This many calls have been woken by the end of their batch, and have yet to run. A lane stays
	// closed until they have, or the first of their next calls would go alone.
	resuming int
	// The next batch has this many calls, if all those that were woken make another.
	expected  int
	isOverdue bool // A queued call has waited for nearTime, so a batch may be stuck.
}

// next returns the kind whose turn it is, or laneless if nothing is queued.
func (s *laneQueues) next() priority {
	if s.nextRelease() == urgent {
		return urgent
	}
	return s.nextAcquire()
}

func (s *laneQueues) nextRelease() priority {
	if len(s.queues[urgent]) > 0 {
		return urgent
	}
	return laneless
}

func (s *laneQueues) nextAcquire() priority {
	for step := priority(1); step <= urgent; step++ {
		if p := (s.last + step) % urgent; len(s.queues[p]) > 0 {
			return p
		}
	}
	return laneless
}

func (s *laneQueues) queued() (count int) {
	for _, queue := range s.queues {
		count += len(queue)
	}
	return count
}

// hasOnlyLingering is true if the only queued call still waits to go with another.
func (s *laneQueues) hasOnlyLingering() bool {
	return len(s.queues[behind]) == 1 && s.queues[behind][0].lingers && s.queued() == 1
}

// pop removes the first request of a kind, which has then had its turn.
func (s *laneQueues) pop(p priority) *turn {
	first := s.queues[p][0]
	s.queues[p][0], s.queues[p] = nil, s.queues[p][1:]
	if p != urgent {
		s.last = p
	}
	return first
}

// turn is one attempt of a call: its place in a queue, and then its lane or its place in a batch.
type turn struct {
	request    *request
	credential *credential // A turn that is batchable has one.
	patience   time.Duration
	deadline   instant
	wake       chan struct{}

	// The mutex of the lanes protects the following fields while the turn is queued.
	isBatchable    bool
	lingers        bool // It begins no batch alone, until acquireLingerTime is over.
	isOpen, isLeft bool // With isOpen, it has a lane or is in a batch.
	overlaps       bool // Other calls were under way when it got its lane.
	batch          *batch
	at             int // This is its position in the batch.
}

func (t *turn) key() laneKey { return laneKey{t.request.shard, t.isBatchable} }

func (t *turn) timeoutAt(began instant) time.Duration {
	return lesser(t.patience, t.deadline-began)
}

func (l *lanes) limit() int { return lanesLeast + int(l.more.Load()) }

// enter waits for a lane or a batch. If it returns true with a lane, the caller must leave that. A
// batchable request must first call take.
func (l *lanes) enter(ctx, closed context.Context, own *turn, deadline instant) bool {
	own.wake = make(chan struct{}, 1)
	if own.lingers {
		defer time.AfterFunc(acquireLingerTime, func() { l.endLinger(own) }).Stop()
	}
	l.mu.Lock()
	l.queueLocked(own)
	l.openLocked()
	isOpen := own.isOpen
	var overdue <-chan struct{}
	if !isOpen && own.isBatchable && own.request.calledAt+nearTime < deadline {
		overdue = l.near.within(nearTime, own.request.calledAt)
	}
	l.mu.Unlock()
	if isOpen {
		return true
	} else if overdue != nil {
		select {
		case <-own.wake:
			return true
		case <-ctx.Done():
		case <-closed.Done():
		case <-overdue:
		}
		if l.onOverdue(own) {
			return true
		}
	}
	if await(ctx, closed, own.wake, deadline) {
		return true
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	own.isLeft = true
	return own.isOpen
}

func (l *lanes) endLinger(own *turn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	own.lingers = false
	l.openLocked()
}

// onOverdue lets the queued calls begin a batch, however few they are. It returns whether this one
// has a lane or is in a batch now.
func (l *lanes) onOverdue(own *turn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !own.isOpen {
		l.queues[own.key()].isOverdue = true
		l.openLocked()
	}
	return own.isOpen
}

func (l *lanes) queueLocked(own *turn) {
	key, p := own.key(), own.request.priority
	s := l.queues[key]
	if s == nil {
		s = &laneQueues{laneKey: key}
		l.queues[key] = s
	}
	s.queues[p] = append(s.queues[p], own)
}

// take returns the call that has a lane, and then the queued calls that fit into its batch, in the
// order in which they would have got lanes. If there are any, they are all in the batch now.
func (l *lanes) take(first *turn, b *batch, mayTake bool, bytesMax int) []*turn {
	l.mu.Lock()
	defer l.mu.Unlock()
	s, members := l.queues[first.key()], []*turn{first}
	bytes := itemBytes(first.request)
	// Slow answers may mean that the node queues batches. It then prefers those without acquires.
	kind := s.next
	if l.isSlow(s) && first.request.priority == urgent {
		kind = s.nextRelease
	} else if l.isSlow(s) {
		kind = s.nextAcquire
	}
	for p := kind(); mayTake && p != laneless && len(members) < batchItemsMax; p = kind() {
		if next := s.queues[p][0]; *next.credential != *first.credential {
			next.isBatchable = false
			l.queueLocked(next)
		} else if !next.isLeft {
			bytes += itemBytes(next.request)
			if bytes > bytesMax {
				break
			}
			next.isOpen, next.batch, next.at = true, b, len(members)
			members, first.batch = append(members, next), b
		}
		s.pop(p)
	}
	s.isGathering, s.inFlight = false, s.inFlight+len(members)-1
	s.expected = 0
	s.isOverdue = s.isOverdue && s.next() != laneless
	l.openLocked()
	return members
}

// leave frees a lane that had this many calls. isServed means that new work was done at once, so
// more lanes would get more done.
func (l *lanes) leave(key laneKey, calls int, isServed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.queues[key]
	isWanted := s.next() != laneless && (!key.isBatchable || l.busy >= l.limit())
	l.countLocked(s, -1, -calls)
	if l.waiting.Load() >= manyWaiters {
		l.more.Store(0)
	} else if isServed && isWanted && l.limit() < lanesMost {
		l.more.Add(1)
	}
	l.openLocked()
}

// resume counts calls that are about to read the result of their batch, or with -1 have done so.
func (l *lanes) resume(key laneKey, change int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.queues[key]
	s.resuming += change
	if change > 0 {
		s.expected = s.resuming + s.queued()
	}
	if s.resuming == 0 {
		l.openLocked()
	}
}

// lacksFew is true if the next batch still expects some calls, but too few for a second batch.
func (l *lanes) lacksFew(key laneKey) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.queues[key]
	calls := 1 + s.queued()
	missing := lesser(s.expected, batchItemsMax) - calls
	return missing > 0 && missing*inFlightPerQueued < calls
}

func (l *lanes) countLocked(s *laneQueues, change, calls int) {
	l.busy, s.busy, s.inFlight = l.busy+change, s.busy+change, s.inFlight+calls
	if !s.isBatchable {
		l.busyAlone += change
	}
}

func (l *lanes) isSlow(s *laneQueues) bool {
	return s.isOverdue || time.Duration(l.roundTrip.Load()) > nearTime
}

// hasRoomLocked lets every shard have one lane, so that one that is down does not stop the others.
func (l *lanes) hasRoomLocked(s *laneQueues) bool {
	if !s.isBatchable {
		isExempt := s.next() == urgent && l.busyAlone < l.limit()/2
		return s.busy == 0 || l.busy < l.limit() || isExempt
	}
	if s.isGathering || s.resuming > 0 || s.hasOnlyLingering() {
		return false
	}
	isWorthALane := l.isSlow(s) || s.queued()*inFlightPerQueued >= s.inFlight
	return s.busy == 0 || (isWorthALane && l.busy < l.limit())
}

func (l *lanes) openLocked() {
	for {
		var next *laneQueues
		for _, s := range l.queues {
			if s.next() != laneless && l.hasRoomLocked(s) && (next == nil || s.busy < next.busy) {
				next = s
			}
		}
		if next == nil {
			return
		} else if first := next.pop(next.next()); !first.isLeft {
			first.overlaps = next.busy > 0 || next.next() != laneless
			first.isOpen, next.isGathering = true, next.isBatchable
			l.countLocked(next, 1, 1)
			notify(first.wake)
		}
	}
}
