package holdfast

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"time"
)

func TestReleaseAllAndCloseKeepsOnlyTheLockOfALeaderAtWork(t *testing.T) {
	t.Parallel()
	node, client := start(t)
	_, err := client.Acquire(background, "other")
	wantError(t, err, nil)
	node.scripts.Store("/busy/acquire", queued)
	node.scripts.Store("/requests/", cancelled)
	acquireAsync(background, client, "busy", WithWait(Forever))
	waitFor(t, "the stream", func() bool { return node.saw("/sessions/s/watch") > 0 })
	wantError(t, client.Lead(background, "a", "me", func(context.Context, *Leadership) error {
		wantError(t, client.ReleaseAllAndClose(), nil)
		cancels, releases := node.saw("DELETE /v1/requests"), node.saw("DELETE /v1/leases/other")
		if all := node.saw("DELETE"); cancels != 1 || releases != 1 || all != 2 {
			t.Error(cancels, "cancels and", releases, "releases among", all)
		}
		return nil
	}), ErrClosed)
}

func TestLeadReturnsAfterCloseOnlyWhenItsLockIsFree(t *testing.T) {
	node, client := start(t)
	var isFree atomic.Bool
	node.scripts.Store("DELETE /v1/sessions", func(*http.Request) object {
		time.Sleep(200 * time.Millisecond)
		isFree.Store(true)
		return nil
	})
	ctx, cancel := context.WithCancel(background)
	defer cancel()
	_ = client.Lead(ctx, "a", "me", func(ctx context.Context, _ *Leadership) error {
		go client.Close()
		<-ctx.Done()
		cancel()
		return nil
	})
	if !isFree.Load() {
		t.Fatal("the session is still open")
	}
}
