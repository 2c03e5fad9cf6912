// Close over leases whose work the client cannot see.

package holdfast

import (
	"context"
	"net/http"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func mustAcquire(t *testing.T, client *Client, name string, options ...Option) *Lease {
	t.Helper()
	lease, err := client.Acquire(background, name, options...)
	wantError(t, err, nil)
	return lease
}

func TestCloseKeepsAPlainLeaseUntilItsRelease(t *testing.T) {
	logged := make(lines, 100)
	node, client := startWith(t, Config{Logger: logged})
	client.SetStopTime(0)
	a, b := mustAcquire(t, client, "a", WithLockDelay(time.Hour)), mustAcquire(t, client, "b")
	leadership, err := client.Elect(background, "c", "me")
	wantError(t, err, nil)
	wantError(t, client.Close(), nil)
	wantError(t, a.Err(), ErrLeaseLost)
	wantRequests(t, node, "DELETE", 0)
	line := <-logged
	if !strings.Contains(line, "ReleaseAllAndClose") || !strings.Contains(line, "[a b c]") {
		t.Fatal("the warning is", line)
	}
	ended, cancel := context.WithCancel(background)
	cancel()
	wantError(t, a.Release(ended), ErrLeaseLost)
	wantError(t, a.Release(ended), ErrLeaseLost)
	wantRequests(t, node, "DELETE /v1/leases/a?unfinished=true", 1)
	wantError(t, b.ReleaseUnfinished(background), ErrLeaseLost)
	wantRequests(t, node, "DELETE", 2)
	wantError(t, leadership.Release(background), ErrLeaseLost)
	wantRequests(t, node, "DELETE /v1/sessions", 1)
	waitForNoGoroutine(t)
}

func TestCloseRenewsAPlainLeaseAndReturnsAtItsRelease(t *testing.T) {
	logged := make(lines, 10_000)
	node, client := startWith(t, Config{Logger: logged})
	client.SetStopTime(time.Hour)
	lease := mustAcquire(t, client, "a", WithTTL(time.Hour))
	lease.session.mu.Lock()
	lease.grant.TTLMs = 100 // This makes renewals frequent, and leaves the deadline far away.
	lease.session.mu.Unlock()
	closed := closeAsync(client)
	<-lease.Done()
	var renewals atomic.Int32
	node.scripts.Store("/sessions/s/renew", func(*http.Request) object {
		renewals.Add(1)
		return nil
	})
	waitFor(t, "the renewals", func() bool { return renewals.Load() > 3 || len(closed) > 0 })
	wantRequests(t, node, "DELETE", 0)
	wantError(t, lease.Release(background), ErrLeaseLost)
	wantRequests(t, node, "DELETE /v1/sessions", 1)
	wantError(t, <-closed, nil)
	for len(logged) > 0 {
		if line := <-logged; !strings.Contains(line, "renewal") {
			t.Fatal("a clean shutdown has warned:", line)
		}
	}
}

func TestCloseFreesAGrantThatNeverReachedTheProgram(t *testing.T) {
	node, client := start(t)
	client.SetStopTime(0)
	mustAcquire(t, client, "kept")
	node.scripts.Store("/unseen/acquire", silence)
	node.scripts.Store("/requests/", func(r *http.Request) object {
		return object{"cancelled": false, "request_id": path.Base(r.URL.Path), "lease_id": "unseen"}
	})
	waiting := acquireAsync(background, client, "unseen")
	waitFor(t, "the acquire", func() bool { return node.saw("/unseen/acquire") > 0 })
	wantError(t, client.Close(), nil)
	_, err := waiting()
	wantError(t, err, ErrClosed)
	wantRequests(t, node, "DELETE /v1/leases/unseen", 1)
	wantRequests(t, node, "DELETE /v1/leases", 1)
	wantRequests(t, node, "DELETE /v1/sessions", 0)
}

func TestReleaseAllAndCloseFreesPlainLeasesButNotRunningWork(t *testing.T) {
	for _, closesFirst := range []bool{false, true} {
		node, client := start(t)
		client.SetStopTime(0)
		j, plain := startJob(client, "job"), mustAcquire(t, client, "plain")
		if closesFirst {
			wantError(t, client.Close(), nil)
		}
		wantError(t, client.ReleaseAllAndClose(), nil)
		wantError(t, plain.Err(), ErrLeaseLost)
		wantRequests(t, node, "DELETE /v1/leases/plain", 1)
		wantRequests(t, node, "DELETE", 1)
		wantError(t, j.finish(), ErrLeaseLost)
		wantRequests(t, node, "DELETE /v1/sessions", 1)
	}
}

func TestReleaseAllAndCloseDoesNotWaitForPlainLeases(t *testing.T) {
	node, client := start(t)
	client.SetStopTime(time.Hour)
	mustAcquire(t, client, "plain")
	wantError(t, client.ReleaseAllAndClose(), nil)
	wantRequests(t, node, "DELETE /v1/sessions", 1)
	wantRequests(t, node, "DELETE", 1)
}
