package holdfast

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func TestOnlyAPassingLimitIsRetried(t *testing.T) {
	for field, want := range map[string]bool{
		"rate": true, "connections": true, "waiters": false, "leases": false,
	} {
		limit := refusal{Code: "LIMIT", Field: field, RetryAfterMs: new(int64)}
		if limit.toError().isTemporary() != want {
			t.Error(field)
		}
	}
}

func TestAnExpiryAfterTheWorkIsNoLoss(t *testing.T) {
	node, client := start(t)
	node.scripts.Store("/v1/leases", refuse("STALE_LEASE", "expired"))
	wantError(t, client.WithLock(background, "a", func(context.Context, *Lease) error {
		return nil
	}), nil)
}

func TestCloseLeavesNoDelayForUnusedOrFinishedLeases(t *testing.T) {
	node, client := start(t)
	ctx, cancel := context.WithCancel(background)
	lease, _ := client.Acquire(ctx, "done", WithLockDelay(time.Hour))
	lease.session.chores.workers = workersMax // No chore runs.
	node.scripts.Store("/cron/acquire", func(r *http.Request) object {
		cancel()
		return silence(r)
	})
	_, err := client.TryAcquire(ctx, "cron", WithMinHold(time.Hour))
	wantError(t, err, context.Canceled)
	wantError(t, lease.Release(ctx), context.Canceled)
	wantError(t, client.Close(), nil)
	if node.saw("unused=true") != 1 || node.saw("leases/done") != 1 || node.saw("unfinished") != 0 {
		t.Fatal("a release is missing, or the close was unfinished")
	}
}

func TestARefusedTTLOfTheSessionIsForgotten(t *testing.T) {
	node, client := start(t)
	lease, _ := client.Acquire(background, "a")
	node.scripts.Store("/renew", refuse("BAD_REQUEST", ""))
	_, _ = lease.session.lengthen(background, 9e6)
	node.scripts.Delete("/renew")
	if _, err := lease.session.lengthen(background, 5e6); lease.session.ttlMs != 5e6 {
		t.Fatal(lease.session.ttlMs, err)
	}
}

func TestAWaitSurvivesANodeThatRefusesItAndRenewsTheSession(t *testing.T) {
	node, client := start(t)
	other, _ := start(t)
	other.scripts.Store("/acquire", refuse("UNAUTHENTICATED", ""))
	client.routes.Store(mainShard, newRoute([]string{node.URL, other.URL}))
	var attempts atomic.Int32
	node.scripts.Store("/acquire", func(*http.Request) object {
		if attempts.Add(1) == 1 || node.saw("/renew")+other.saw("/renew") == 0 {
			panic(http.ErrAbortHandler)
		}
		return nil
	})
	_, err := client.Acquire(background, "a", WithTTL(time.Second))
	wantError(t, err, nil)
}

func TestARepeatedRenewalTakesANewConnection(t *testing.T) {
	node, client := start(t)
	var peers sync.Map
	node.scripts.Store("/v1/shards", func(r *http.Request) object {
		if _, isReused := peers.LoadOrStore(r.RemoteAddr, true); isReused {
			t.Error("the connection was used again")
		}
		return nil
	})
	for count := 0; count < 2; count++ {
		_, _ = client.Shards(background)
		client.skipNode(mainShard)
	}
}

func TestAWatchOfAPrefixInSeveralShardsIsMerged(t *testing.T) {
	node, client := start(t)
	node.scripts.Store("/v1/watch", func(r *http.Request) object {
		if r.URL.Query().Get("merge") != "true" {
			return refuse("CROSS_SHARD", "")(r)
		}
		return nil
	})
	if _, err := client.Watch(background, "jobs/", WatchOptions{Prefix: true}); err != nil {
		t.Fatal(err)
	}
}

func TestAPausedAcquireNamesTheClosestEnclosingLock(t *testing.T) {
	node, client := start(t)
	var sent []any
	node.scripts.Store("inner/acquire", func(r *http.Request) object {
		sent = append(sent, bodyOf(r)["within"])
		if len(sent) > 1 {
			return nil
		}
		return object{
			"error": object{"code": "SHARD_MOVING", "reason": "paused", "outcome": "none"},
		}
	})
	err := client.WithLock(background, "eu-outer", func(ctx context.Context, _ *Lease) error {
		return client.WithLock(ctx, "other", func(ctx context.Context, _ *Lease) error {
			_, err := client.Acquire(ctx, "eu-inner")
			return err
		})
	})
	if err != nil || sent[0] != nil || sent[1] != "eu-outer" {
		t.Fatal(err, sent)
	}
}
