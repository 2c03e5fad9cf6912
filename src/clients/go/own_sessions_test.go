package holdfast

import (
	"context"
	"net/http"
	"testing"
)

func TestTheSessionsOfDetachableLeasesAreForgotten(t *testing.T) {
	node, client := start(t)
	_, err := client.Acquire(background, "plain")
	wantError(t, err, nil)
	released, err := client.Acquire(background, "a", WithDetachable())
	wantError(t, err, nil)
	detached, err := client.Acquire(background, "b", WithDetachable())
	wantError(t, err, nil)
	wantError(t, released.Release(background), nil)
	_, err = detached.Detach(background)
	wantError(t, err, nil)
	node.scripts.Store("POST /v1/sessions?", refuse("FORBIDDEN", ""))
	if _, err = client.Acquire(background, "c", WithDetachable()); err == nil {
		t.Fatal("the refusal of a session was ignored")
	}
	waitFor(t, "only the shared session to be left", func() bool {
		client.mu.Lock()
		defer client.mu.Unlock()
		return len(client.sessions) == 1 && len(client.sessions[""]) == 1
	})
}

func TestTheSessionOfACancelledDetachableAcquireIsLetGo(t *testing.T) {
	node, client := start(t)
	ctx, cancel := context.WithCancel(background)
	returned := make(chan struct{})
	node.scripts.Store("POST /v1/sessions?", func(*http.Request) object {
		cancel()
		<-returned
		return nil
	})
	_, err := client.Acquire(ctx, "a", WithDetachable())
	wantError(t, err, context.Canceled)
	client.mu.Lock()
	var opened *opening
	for _, group := range client.sessions {
		for _, opened = range group {
		}
	}
	client.mu.Unlock()
	close(returned)
	<-opened.done
	if !opened.session.isLetGo.Load() {
		t.Fatal("the session stays until it is idle")
	}
	waitFor(t, "its close", func() bool { return node.saw("DELETE /v1/sessions/") > 0 })
}
