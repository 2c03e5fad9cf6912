package holdfast

import (
	"net/http"
	"testing"
	"time"
)

// behindClaims returns the first of so many shared leases on the lock a.
func behindClaims(t *testing.T, count int, wait time.Duration) (*fakeNode, *Client, *Lease) {
	usual := acquireLingerTime
	acquireLingerTime = wait
	t.Cleanup(func() { acquireLingerTime = usual })
	node, client := start(t)
	leases := make([]*Lease, count)
	for at := range leases {
		lease, err := client.Acquire(background, "a", WithShared())
		wantError(t, err, nil)
		leases[at] = lease
	}
	return node, client, leases[0]
}

func TestAnAcquireFarBehindGoesWithTheNextRelease(t *testing.T) {
	node, client, first := behindClaims(t, 2, time.Hour)
	result := acquireAsync(background, client, "a")
	waitFor(t, "the call to queue", func() bool { return queuedOf(client) == 1 })
	wantError(t, first.Release(background), nil)
	_, err := result()
	wantError(t, err, nil)
	if node.batches.Load() != 1 {
		t.Fatal("there were", node.batches.Load(), "batches")
	}
}

func TestAnAcquireFarBehindGoesAloneIfNoCallComes(t *testing.T) {
	node, client, _ := behindClaims(t, 2, acquireLingerTime)
	onBatch(node, func(http.ResponseWriter, *http.Request) { t.Error("a batch was sent") })
	_, err := client.Acquire(background, "a")
	wantError(t, err, nil)
}

func TestAnAcquireThatMayEndSoonGoesAtOnce(t *testing.T) {
	for name, each := range map[string]struct {
		claims int
		option Option
	}{
		"behind one claim": {1, WithWait(time.Hour)},
		"shared":           {2, WithShared()},
		"with permits":     {2, WithPermits(1, 3)},
		"without a wait":   {2, WithWait(0)},
		"with a brief one": {2, WithWait(nearTime)},
	} {
		t.Run(name, func(t *testing.T) {
			_, client, _ := behindClaims(t, each.claims, time.Hour)
			_, err := client.Acquire(background, "a", each.option)
			wantError(t, err, nil)
		})
	}
}
