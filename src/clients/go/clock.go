// The arithmetic of deadlines. Their clock must count a suspend, because the cluster's time goes
// on.

package holdfast

import (
	"context"
	"time"
)

// instant is a reading of the clock, from an arbitrary origin.
type instant = time.Duration

const (
	marginShare = 0.025 // This margin covers a clock rate error of 1 % at both ends.
	marginMin   = 5 * time.Millisecond
	backoffMax  = 500 * time.Millisecond
)

// safeDeadline returns the local time until which a period is safe, if it began at sentAt or later.
func safeDeadline(sentAt instant, periodMs int64) instant {
	period := fromMs(periodMs)
	return sentAt + period - greater(time.Duration(float64(period)*marginShare), marginMin)
}

func fromMs(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }

func toMs(d time.Duration) int64 { return (d + time.Millisecond - 1).Milliseconds() }

// backoff takes its jitter from the clock, because Go 1.19 does not seed math/rand.
func backoff(failures int) time.Duration {
	half := lesser(backoffMax, 20*time.Millisecond<<lesser(failures, 10)) / 2
	return half + time.Duration(time.Now().Nanosecond())%half
}

func sleep(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}

// await says whether ready came before the deadline and before the end of either context. It looks
// at the clock every second, because timers stand still in a suspend.
func await(ctx, other context.Context, ready <-chan struct{}, deadline instant) bool {
	for {
		select {
		case <-ready:
			return true
		default:
		}
		left := deadline - now()
		if left <= 0 || ctx.Err() != nil || other.Err() != nil {
			return false
		}
		if awaitFor(ctx, other, ready, lesser(left, time.Second)) {
			return true
		}
	}
}

// awaitFor is await for a short time, which does not count a suspend.
func awaitFor(ctx, other context.Context, ready <-chan struct{}, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ready:
		return true
	case <-ctx.Done():
	case <-other.Done():
	case <-timer.C:
	}
	return false
}

// sharedTimer serves the many short waits that begin together. Its user must have a mutex.
type sharedTimer struct {
	done  chan struct{}
	setAt instant
}

// within returns a channel that is closed within d, and not much earlier if at is recent.
func (t *sharedTimer) within(d time.Duration, at instant) <-chan struct{} {
	if t.done == nil || at-t.setAt > d/4 {
		done := make(chan struct{})
		time.AfterFunc(d, func() { close(done) })
		t.done, t.setAt = done, at
	}
	return t.done
}

// notify leaves a wake-up in a channel that has room for one.
func notify(wake chan struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

func lesser[T ~int | ~int64](a, b T) T {
	if a < b {
		return a
	}
	return b
}

func greater[T ~int | ~int64](a, b T) T {
	if a > b {
		return a
	}
	return b
}
