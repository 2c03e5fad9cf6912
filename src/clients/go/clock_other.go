//go:build !linux

package holdfast

import (
	"sync"
	"time"
)

var clock = struct {
	sync.Mutex
	last    time.Time
	elapsed instant
}{last: time.Now()}

// now takes a jump of the wall clock for a suspend, during which Go's monotonic clock may stand
// still. Setting the clock forward can therefore end a lease early, but nothing prolongs one.
func now() instant {
	clock.Lock()
	defer clock.Unlock()
	t := time.Now()
	step, wall := t.Sub(clock.last), t.Round(0).Sub(clock.last)
	if wall > step+marginMin {
		step = wall
	}
	clock.last, clock.elapsed = t, clock.elapsed+step
	return clock.elapsed
}
