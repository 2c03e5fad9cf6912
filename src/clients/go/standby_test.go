package holdfast

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"time"
)

func TestAnUnlimitedWaitIsOneRequest(t *testing.T) {
	node, client := start(t)
	var asked atomic.Value
	node.scripts.Store("/acquire", func(r *http.Request) object {
		asked.Store(bodyOf(r)["wait_ms"])
		return nil
	})
	_, err := client.Acquire(background, "a")
	if err != nil || asked.Load() != float64(unlimitedWaitMs) {
		t.Fatal(err, asked.Load())
	}
}

func TestOnlyForeverStartsInAnOutage(t *testing.T) {
	node, client := start(t)
	client.config.Timeout = 200 * time.Millisecond
	node.scripts.Store("POST /v1/sessions", refuse("NO_QUORUM", ""))
	_, err := client.Acquire(background, "a")
	wantError(t, err, ErrUnavailable)
	outcome := acquireAsync(background, client, "a", WithWait(Forever))
	waitFor(t, "further openings", func() bool { return node.saw("POST /v1/sessions") >= 4 })
	node.scripts.Delete("POST /v1/sessions")
	_, err = outcome()
	wantError(t, err, nil)
}

func TestAWaitThatWasQueuedOutlastsAnOutage(t *testing.T) {
	w, down := standby{until: now() + time.Hour}, newError("NO_QUORUM", "")
	w.goesOn(background, newError("SESSION_EXPIRED", ""), true)
	if !w.goesOn(background, down, false) ||
		w.goesOn(background, newError("FORBIDDEN", ""), false) {
		t.Fatal("only an outage lets it go on")
	}
	w.until = now()
	if w.goesOn(background, down, false) {
		t.Fatal("the wait is over")
	}
}

func TestAWaitGoesOnAfterItsRequestHasEnded(t *testing.T) {
	for _, result := range []object{
		{"error": object{"code": "SESSION_EXPIRED"}},
		{"lease_id": "unseen", "fencing_token": 7, "ttl_ms": 3.6e6, "expires_at": 0},
	} {
		node, client := start(t)
		first := make(chan any, 1)
		var key atomic.Value
		node.scripts.Store("/leases/unseen/renew", refuse("STALE_LEASE", "expired"))
		node.scripts.Store("/acquire", func(r *http.Request) object {
			if key.CompareAndSwap(nil, bodyOf(r)["request_id"]) {
				first <- key.Load()
			} else if key.Load() != bodyOf(r)["request_id"] {
				return nil
			}
			return queued(r)
		})
		outcome := acquireAsync(background, client, "a")
		result["request_id"] = <-first
		node.results <- result
		if _, err := outcome(); err != nil || node.saw("/acquire") != 2 {
			t.Fatal(result, err, node.saw("/acquire"))
		}
	}
}

func TestARefusalThatIsNoOutageEndsAWait(t *testing.T) {
	node, client := start(t)
	node.scripts.Store("/acquire", refuse("LIMIT", ""))
	_, err := client.Acquire(background, "a", WithWait(Forever))
	wantError(t, err, ErrLimit)
}

func TestACallerThatIsSlowedGoesOnWithinItsWait(t *testing.T) {
	node, client := start(t)
	var refusals atomic.Int32
	paced := func(r *http.Request) object {
		if refusals.Add(1)%3 == 0 {
			return nil
		}
		return refuseField("LIMIT", "request")(r)
	}
	node.scripts.Store("POST /v1/sessions?", paced)
	node.scripts.Store("/acquire", paced)
	take(t, client, "a")
	work := func(context.Context, *Leadership) error { return nil }
	wantError(t, client.Lead(background, "b", "me", work), nil)
	limit := refusal{Code: "LIMIT", Field: "request"}
	if w := (standby{until: forever}); !w.goesOn(background, limit.toError(), false) {
		t.Fatal("a wait ends with the timeout of one request")
	}
}
