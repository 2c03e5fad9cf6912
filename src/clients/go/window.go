// A session's sequence numbers and acknowledgements. It does no I/O, and the session's mutex
// protects it. It follows testdata/window-cases.txt, which the clients share.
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
	unsent   []int64
	isSorted bool
	// These sequences are settled, and an unanswered request carries their acknowledgement.
	carried   map[int64]bool
	open      int64
	confirmed int64 // This is the greatest cumulative number that the cluster has applied.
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

// hasRoom says whether the cluster would take an acquire that carries so many single numbers.
// A cluster of 0.6.0 has no "acknowledge", so there is always room when nothing is under way.
func (w *window) hasRoom(singles int) bool {
	w.prune()
	unacknowledged := w.open + int64(len(w.carried)+greater(0, len(w.unsent)-singles))
	isIdle := w.open == 0 && len(w.carried) == 0
	return (unacknowledged < w.limit() || isIdle) && int64(len(w.recent)) < w.limit()
}

// isBacklogged is true while the session must send "acknowledge".
func (w *window) isBacklogged() bool {
	if len(w.unsent) > singlesMax {
		w.prune()
	}
	return len(w.unsent) > singlesMax
}

// unacknowledged bounds the results that the cluster keeps although they are no longer needed.
func (w *window) unacknowledged() int64 {
	w.prune()
	return w.cumulative() - w.confirmed + int64(len(w.unsent)+len(w.carried))
}

// take gives the acquire the next number, if there is room.
func (w *window) take(p *pending, singles int) bool {
	if !w.hasRoom(singles) {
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
	return w.carry(w.unsent[:count], count)
}

// acknowledgeLowest is acknowledge for the route "acknowledge". The cluster takes no refused number
// behind a gap, so it has the lowest ones, even those on an acquire that may yet be refused.
func (w *window) acknowledgeLowest() []int64 {
	w.prune()
	lowest := append([]int64{}, w.unsent[:lesser(singlesMax, len(w.unsent))]...)
	for value := range w.carried {
		if value > w.cumulative() {
			lowest = append(lowest, value)
		}
	}
	sort.Slice(lowest, func(a, b int) bool { return lowest[a] < lowest[b] })
	lowest = lowest[:lesser(singlesMax, len(lowest))]
	count := 0
	for _, value := range lowest {
		if !w.carried[value] {
			count++
		}
	}
	return w.carry(lowest, count)
}

// carry puts the numbers on a request. The first count of the unsent ones are among them.
func (w *window) carry(singles []int64, count int) []int64 {
	if w.carried == nil {
		w.carried = map[int64]bool{}
	}
	for _, value := range singles {
		w.carried[value] = true
	}
	w.unsent = w.unsent[count:]
	return append(append(make([]int64, 0, 1+len(singles)), w.cumulative()), singles...)
}

// onCarried sends the single numbers again, unless the cluster has applied them all.
func (w *window) onCarried(carried []int64, isApplied bool) {
	if len(carried) == 0 {
		return
	} else if isApplied {
		w.confirmed = greater(w.confirmed, carried[0])
	}
	for _, value := range carried[1:] {
		if w.carried[value] && !isApplied {
			w.unsent, w.isSorted = append(w.unsent, value), false
		} else if !w.carried[value] && isApplied {
			w.dropUnsent(value) // Another request with this number has failed.
		}
		delete(w.carried, value)
	}
}

func (w *window) dropUnsent(value int64) {
	w.prune()
	at := sort.Search(len(w.unsent), func(at int) bool { return w.unsent[at] >= value })
	if at < len(w.unsent) && w.unsent[at] == value {
		copy(w.unsent[1:], w.unsent[:at])
		w.unsent = w.unsent[1:]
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
