package holdfast

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// site is a node whose cluster a test can replace, and a client with a short timeout.
type site struct {
	*fakeNode
	client   *Client
	answer   atomic.Value
	attempts atomic.Int32
	logged   logLines
}

type logLines chan string

func (l logLines) Debug(string, ...any) {}

func (l logLines) Warn(message string, args ...any) { l <- fmt.Sprint(message, args) }

func nodeOf(cluster string, formerShards ...object) script {
	return func(r *http.Request) object {
		if r.URL.Path == "/v1/shards" {
			isAttached := formerShards == nil
			return object{"cluster_id": cluster, "shards": formerShards, "attached": isAttached}
		} else if r.Header.Get(clusterHeader) == cluster {
			return nil
		}
		return object{
			"error": object{"code": "BAD_REQUEST", "field": clusterHeader, "outcome": "none"},
		}
	}
}

func startSite(t *testing.T, hasDeadEndpoint bool) *site {
	s := &site{fakeNode: &fakeNode{}, logged: make(logLines, 1000)}
	s.Server = httptest.NewServer(s.fakeNode)
	t.Cleanup(s.Close)
	s.become(nodeOf("ours"))
	s.scripts.Store("/", func(r *http.Request) object {
		s.attempts.Add(1)
		answer := s.answer.Load().(script)(r)
		if answer == nil && strings.HasSuffix(r.URL.Path, "/busy/acquire") {
			return queued(r)
		}
		return answer
	})
	config := Config{Endpoints: []string{s.URL}, Timeout: time.Second, Logger: s.logged}
	if hasDeadEndpoint {
		dead := httptest.NewServer(http.NotFoundHandler())
		t.Cleanup(dead.Close)
		config.Endpoints = append(config.Endpoints, dead.URL)
	}
	waitFor(t, "a client", func() bool {
		s.client, _ = Connect(background, config)
		return s.client != nil
	})
	t.Cleanup(func() { _ = s.client.ReleaseAllAndClose() })
	return s
}

func (s *site) become(answer script) {
	s.answer.Store(answer)
	s.CloseClientConnections()
}

func (s *site) lead() error {
	return s.client.Lead(background, "busy", "me", func(context.Context, *Leadership) error {
		return nil
	})
}

func inBackground(call func() error) chan error {
	ended := make(chan error, 1)
	go func() { ended <- call() }()
	return ended
}

func (s *site) queue(t *testing.T) chan error {
	ended := inBackground(s.lead)
	waitFor(t, "the stream", func() bool { return s.saw("/sessions/s/watch") > 0 })
	return ended
}

// errorWithin returns nil if the call outlasts so many attempts.
func (s *site) errorWithin(t *testing.T, attempts int32, ended chan error) error {
	attempts += s.attempts.Load()
	waitFor(t, "attempts", func() bool { return len(ended) > 0 || s.attempts.Load() > attempts })
	if len(ended) == 0 {
		return nil
	}
	return <-ended
}

func (s *site) wantReplaced(t *testing.T, ended chan error, outcome string) {
	t.Helper()
	var e *Error
	if !errors.As(s.errorWithin(t, 100, ended), &e) || e.Code != "BAD_REQUEST" ||
		e.Outcome != outcome || !strings.Contains(e.Message, `new client (field: "endpoints")`) {
		t.Fatal(e)
	}
}

func TestAReplacedClusterEndsElectionsAndWatchesUntilTheOwnReturns(t *testing.T) {
	t.Parallel()
	s := startSite(t, false)
	var watch *Watcher
	waitFor(t, "a watch", func() bool {
		watch, _ = s.client.Watch(background, "a", WatchOptions{})
		return watch != nil
	})
	_, _ = watch.Next()
	s.become(nodeOf("theirs"))
	s.wantReplaced(t, inBackground(s.lead), "none")
	s.wantReplaced(t, inBackground(func() error {
		_, err := watch.Next()
		return err
	}), "none")
	s.become(nodeOf("ours"))
	_, err := s.client.Acquire(background, "a", WithWait(Forever))
	wantError(t, err, nil)
}

func TestAReplacedClusterEndsAQueuedWaitButNotItsCancel(t *testing.T) {
	t.Parallel()
	s := startSite(t, false)
	ended := s.queue(t)
	s.become(nodeOf("theirs"))
	s.wantReplaced(t, ended, "unknown")
	_ = s.errorWithin(t, 25, nil)
	s.become(nodeOf("ours"))
	waitFor(t, "the cancel", func() bool { return s.saw("DELETE /v1/requests") > 0 })
}

func TestAnOutageGoesOnWhileAShardMayRejoinOrAnEndpointIsDead(t *testing.T) {
	t.Parallel()
	for hasDeadEndpoint, answer := range map[bool]script{
		true: nodeOf("theirs"), false: nodeOf("copy", object{"cluster_id": "ours"}),
	} {
		s := startSite(t, hasDeadEndpoint)
		s.become(answer)
		wantError(t, s.errorWithin(t, 20, inBackground(s.lead)), nil)
	}
}

func TestARevokedTokenEndsAQueuedWaitAlthoughAnEndpointIsDead(t *testing.T) {
	t.Parallel()
	s := startSite(t, true)
	ended := s.queue(t)
	s.become(refuse("UNAUTHENTICATED", ""))
	wantError(t, s.errorWithin(t, 100, ended), ErrUnauthenticated)
}

func TestAnOutageOfManyWaitsGivesOneWarningForEachCause(t *testing.T) {
	t.Parallel()
	s, began := startSite(t, false), now()
	s.queue(t)
	lines := ""
	for _, code := range []string{"NO_QUORUM", "NO_SPACE", "NO_QUORUM", "NO_SPACE"} {
		answer := object{"error": object{"code": code, "message": code + "\n", "outcome": "none"}}
		s.answer.Store(func(*http.Request) object { return answer })
		for count := 0; count < 15; count++ {
			acquireAsync(background, s.client, newKey(), WithWait(Forever))
		}
		_ = s.errorWithin(t, 150, nil)
		waitFor(t, "a warning", func() bool {
			for len(s.logged) > 0 {
				lines += <-s.logged
			}
			return strings.Contains(lines, code+`\n`)
		})
	}
	// A slow machine adds silence as a cause.
	if strings.Count(lines, "unavailable") > 4*int(1+(now()-began)/time.Minute) {
		t.Fatal(lines)
	}
}

func TestAnotherClusterThatAnswersBrieflyInAnOutageIsNoReplacement(t *testing.T) {
	node, client := start(t)
	r, seen := &request{endpoint: node.URL}, faults{node.URL: explain(errOtherCluster)}
	client.answeredAt.Store(int64(now() - time.Hour))
	client.foreignSince.Store(int64(now()))
	wantError(t, client.failure(background, r, seen), ErrUnavailable)
	client.foreignSince.Store(int64(now() - client.config.Timeout/2))
	wantError(t, client.failure(background, r, seen), ErrBadRequest)
}
