// Bounds the requests in flight, and so the connections of a client. A request takes one lane.

package holdfast

import (
	"context"
	"sync"
	"sync/atomic"
)

const (
	lanesLeast  = 8
	lanesMost   = 128
	manyWaiters = 64 // With this many waiting acquires, the number of lanes stays at its minimum.
)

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
	more    atomic.Int64 // There are this many lanes beyond the least.
	waiting atomic.Int64 // This many acquires are in a lock's queue, or will be.

	mu      sync.Mutex
	busy    int
	byShard map[string]*shardLanes
}

type shardLanes struct {
	busy   int
	queues [laneless][]*queuedRequest
	last   priority // This kind had the last turn.
}

// next returns the kind whose turn it is, or laneless if nothing is queued.
func (s *shardLanes) next() priority {
	if len(s.queues[urgent]) > 0 {
		return urgent
	}
	for step := priority(1); step <= urgent; step++ {
		if p := (s.last + step) % urgent; len(s.queues[p]) > 0 {
			return p
		}
	}
	return laneless
}

// queuedRequest is a request's place in a queue for a lane.
type queuedRequest struct {
	opened         chan struct{}
	isOpen, isLeft bool
}

func (l *lanes) limit() int { return lanesLeast + int(l.more.Load()) }

// enter waits for a lane. If it returns true, the caller must leave the lane.
func (l *lanes) enter(
	ctx, closed context.Context, shard string, p priority, deadline instant,
) bool {
	own := &queuedRequest{opened: make(chan struct{})}
	l.mu.Lock()
	s := l.byShard[shard]
	if s == nil {
		s = &shardLanes{}
		l.byShard[shard] = s
	}
	s.queues[p] = append(s.queues[p], own)
	l.openLocked()
	isOpen := own.isOpen
	l.mu.Unlock()
	if isOpen || await(ctx, closed, own.opened, deadline) {
		return true
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	own.isLeft = true
	return own.isOpen
}

// leave frees a lane. isServed means that new work was done at once, so more lanes would get more
// done.
func (l *lanes) leave(shard string, isServed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.byShard[shard]
	l.busy, s.busy = l.busy-1, s.busy-1
	if l.waiting.Load() >= manyWaiters {
		l.more.Store(0)
	} else if isServed && s.next() != laneless && l.limit() < lanesMost {
		l.more.Add(1)
	}
	l.openLocked()
}

// openLocked lets every shard have one lane, so that a shard that is down does not stop the others.
func (l *lanes) openLocked() {
	for {
		var next *shardLanes
		for _, s := range l.byShard {
			if s.next() != laneless && (next == nil || s.busy < next.busy) {
				next = s
			}
		}
		if next == nil || (l.busy >= l.limit() && next.busy > 0) {
			return
		}
		p := next.next()
		queue := &next.queues[p]
		if p != urgent {
			next.last = p
		}
		if first := (*queue)[0]; !first.isLeft {
			l.busy, next.busy, first.isOpen = l.busy+1, next.busy+1, true
			close(first.opened)
		}
		*queue = (*queue)[1:]
	}
}
