// A session's sequence numbers and acknowledgements. It does no I/O, and the session's mutex
// protects it.
//
// Invariant: only a settled number is acknowledged. A number is settled when its acquire can no
// longer be granted, or its lease has reached the program. For example, 1 waits in a queue, and 2
// and 3 are settled. The next request acknowledges [0, 2, 3]. With [3], the cluster would refuse
// every acquire of the session, and after a grant of 1 it would drop the only record of that lease.

package holdfast

import (
	"container/list"
	"sort"
)

const (
	windowMax  = 1024 // This is the default of the setting sessionWindow.
	singlesMax = 64   // One request acknowledges at most this many beside its cumulative number.
	// After this many numbers, a window that has shrunk tries its full size again.
	regrowthCount = 16 * windowMax
)

type numberState int

const (
	numberOpen   numberState = iota // The cluster may not have it yet.
	numberQueued                    // The cluster has it, but no final result.
	numberSettled
)

// number is the sequence of one acquire. Its value is 0 if it has none.
type number struct {
	value int64
	state numberState
	of    *pending
}

type window struct {
	size     int64 // It is 0 until the cluster refuses a window of windowMax.
	shrunkAt int64 // The numbers up to this one were taken under a greater size.
	known    int64 // No number up to this one is open.
	recent   []*number
	// These are the queued numbers up to known, in order and by value.
	waits   list.List
	waiting map[int64]*list.Element
	// These numbers are settled, and no request under way carries them.
	unsent        []int64
	isSorted      bool
	open, carried int64
}

func (w *window) last() int64 { return w.known + int64(len(w.recent)) }

func (w *window) limit() int64 {
	if w.size == 0 || w.last() > w.shrunkAt+regrowthCount {
		return windowMax
	}
	return w.size
}

// cumulative returns the number up to which all are settled.
func (w *window) cumulative() int64 {
	if oldest := w.waits.Front(); oldest != nil {
		return oldest.Value.(*number).value - 1
	}
	return w.known
}

// take gives the acquire the next number, unless the cluster would refuse that. Only acquires carry
// acknowledgements, so one always gets a number when no other is under way.
func (w *window) take(p *pending, singles int) bool {
	w.prune()
	unacknowledged := w.open + w.carried + int64(greater(0, len(w.unsent)-singles))
	isFull := w.open+w.carried > 0 && unacknowledged >= w.limit()
	if isFull || int64(len(w.recent)) >= w.limit() {
		return false
	}
	p.number = number{value: w.last() + 1, of: p}
	w.recent, w.open = append(w.recent, &p.number), w.open+1
	return true
}

// reach notes that the cluster has queued the acquire, or that it is settled.
func (w *window) reach(n *number, state numberState) {
	if n.value == 0 || n.state >= state {
		return
	} else if n.state == numberOpen {
		w.open--
	} else if entry := w.waiting[n.value]; entry != nil {
		w.waits.Remove(entry)
		delete(w.waiting, n.value)
	}
	n.state = state
	for ; len(w.recent) > 0 && w.recent[0].state != numberOpen; w.known++ {
		if first := w.recent[0]; first.state == numberQueued {
			if w.waiting == nil {
				w.waiting = map[int64]*list.Element{}
			}
			w.waiting[first.value] = w.waits.PushBack(first)
		}
		w.recent[0], w.recent = nil, w.recent[1:]
	}
	if w.open < 0 || w.open > int64(len(w.recent)) {
		panic("holdfast: a sequence leaves its window once")
	} else if state == numberSettled && n.value > w.cumulative() {
		w.unsent, w.isSorted = append(w.unsent, n.value), false
	}
}

// find returns the acquire that has this number and is not settled, or nil.
func (w *window) find(value int64) *pending {
	if entry := w.waiting[value]; entry != nil {
		return entry.Value.(*number).of
	} else if at := value - w.known - 1; at >= 0 && value <= w.last() {
		if n := w.recent[at]; n.state != numberSettled {
			return n.of
		}
	}
	return nil
}

// prune sorts the unsent numbers, and drops those that the cumulative one covers.
func (w *window) prune() {
	cumulative := w.cumulative()
	if !w.isSorted {
		kept := w.unsent[:0]
		for _, value := range w.unsent {
			if value > cumulative {
				kept = append(kept, value)
			}
		}
		if len(kept) > 1 {
			sort.Slice(kept, func(a, b int) bool { return kept[a] < kept[b] })
		}
		w.unsent, w.isSorted = kept, true
	}
	for len(w.unsent) > 0 && w.unsent[0] <= cumulative {
		w.unsent = w.unsent[1:]
	}
}

// acknowledge returns the member "acknowledged" of a request. Pass it to onCarried exactly once.
func (w *window) acknowledge(singles int) []int64 {
	w.prune()
	count := 0
	// The cluster refuses a number that is a window above the first one that it lacks.
	for count < lesser(singles, len(w.unsent)) &&
		w.unsent[count] <= lesser(w.known, w.unsent[0]-1)+w.limit() {
		count++
	}
	carried := append(append(make([]int64, 0, 1+count), w.cumulative()), w.unsent[:count]...)
	w.unsent, w.carried = w.unsent[count:], w.carried+int64(count)
	return carried
}

// onCarried sends the single numbers again, unless their request is known to be in the log.
func (w *window) onCarried(carried []int64, isApplied bool) {
	if len(carried) < 2 {
		return
	}
	w.carried -= int64(len(carried) - 1)
	if !isApplied {
		w.unsent, w.isSorted = append(w.unsent, carried[1:]...), false
	}
}

// shrink halves the window after the cluster has refused this number, once for all under way. Many
// waits that end together fill the cluster's window too, but only until they are acknowledged.
// isDraining means that the refused request has acknowledged some.
func (w *window) shrink(refused int64, isDraining bool) {
	w.prune()
	if refused > w.shrunkAt && (!isDraining || int64(len(w.unsent)) <= w.limit()/2) {
		w.size, w.shrunkAt = greater(1, w.limit()/2), w.last()
	}
}
