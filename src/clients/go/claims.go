// What this client holds or is acquiring, by lock name.

package holdfast

import (
	"container/list"
	"sync"
	"sync/atomic"
)

// claim is one call of acquire, and then its lease.
type claim struct {
	names   []string
	entries []*list.Element // The mutex of the claims protects these.
	abort   func()          // This ends the call. It is nil for a lease that was resumed.
	// This is closed once the cluster has put the claim in order with others, or will not.
	placed chan struct{}
	// The cluster gives these names this TTL by default. It is 0 while unknown.
	defaultTTLMs atomic.Int64
	isPlaced     bool // Only the acquire's own goroutine uses these flags.
	isWaiting    bool
	isFarBehind  bool // It was added behind at least two other claims of a name.
}

func (c *claim) place() {
	if !c.isPlaced {
		c.isPlaced = true
		close(c.placed)
	}
}

// setWaiting counts the claim among those that keep the lanes at their least.
func (c *claim) setWaiting(l *lanes, isWaiting bool) {
	if isWaiting && !c.isWaiting {
		l.waiting.Add(1)
	} else if !isWaiting && c.isWaiting {
		l.waiting.Add(-1)
	}
	c.isWaiting = isWaiting
}

type claims struct {
	mu     sync.Mutex
	byName map[string]*list.List
}

// add makes the claim the newest of its names, and returns the oldest other claim of each.
func (all *claims) add(c *claim) (oldest []*claim) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.removeLocked(c)
	c.isFarBehind = false
	for _, name := range c.names {
		if queue := all.byName[name]; queue != nil {
			oldest = append(oldest, queue.Front().Value.(*claim))
			c.isFarBehind = c.isFarBehind || queue.Len() > 1
		} else {
			all.byName[name] = list.New()
		}
		c.entries = append(c.entries, all.byName[name].PushBack(c))
	}
	return oldest
}

// abort ends every acquire that is under way.
func (all *claims) abort() {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, queue := range all.byName {
		for entry := queue.Front(); entry != nil; entry = entry.Next() {
			if c := entry.Value.(*claim); c.abort != nil {
				c.abort()
			}
		}
	}
}

func (all *claims) remove(c *claim) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.removeLocked(c)
}

func (all *claims) removeLocked(c *claim) {
	for at, entry := range c.entries {
		queue := all.byName[c.names[at]]
		queue.Remove(entry)
		if queue.Len() == 0 {
			delete(all.byName, c.names[at])
		}
	}
	c.entries = nil
}
