package holdfast

import "testing"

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
