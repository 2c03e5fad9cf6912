// Watches, the observers of elections and the results of a session's waits, as server-sent events.

package holdfasttest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"sort"
	"strconv"
	"strings"
	"time"
)

const progressTime = 2 * time.Second

// stream is a source of messages.
type stream interface {
	// flush writes the messages that it has, or else reports its progress.
	flush(to io.Writer)
	// collect waits for news or for a timeout, and returns false if the stream is over.
	collect(timeout <-chan time.Time) bool
}

// serveStream writes the messages until the client leaves or the node closes.
func serveStream(response http.ResponseWriter, from stream) {
	response.Header().Set("Content-Type", "text/event-stream")
	progress := time.NewTicker(progressTime)
	defer progress.Stop()
	for isOpen := true; isOpen; isOpen = from.collect(progress.C) {
		from.flush(response)
		response.(http.Flusher).Flush()
	}
}

type messages struct{ unsent bytes.Buffer }

func (m *messages) add(kind string, data any) {
	text, _ := json.Marshal(data)
	fmt.Fprintf(&m.unsent, "event: %s\ndata: %s\n\n", kind, text)
}

type watcher struct {
	request
	messages
	server     *server
	isElection bool
	sent       int64 // The stream has dealt with the events up to this revision.
	leader     *claim
}

// watch fixes the starting point of a stream.
func (s *server) watch(r request, isElection bool) *watcher {
	w := &watcher{request: r, server: s, isElection: isElection, sent: s.revision()}
	if first, err := strconv.ParseInt(r.query.Get("revision"), 10, 64); err == nil && first > 0 {
		if first < firstRevision {
			first = firstRevision
		}
		w.sent = first - 1
	}
	for _, e := range s.events {
		if e.Name == r.target && e.Revision <= w.sent {
			w.leader = e.leader
		}
	}
	if isSnapshot := r.query.Get("snapshot") == "true"; isSnapshot && isElection {
		w.addLeader()
	} else if isSnapshot {
		w.addSnapshot()
	}
	return w
}

func (w *watcher) matches(name string) bool {
	return name == w.target || (w.target == "" && strings.HasPrefix(name, w.query.Get("prefix")))
}

func (w *watcher) addSnapshot() {
	locks, isListed := []object{}, map[string]bool{}
	for _, c := range w.server.claims {
		for _, name := range c.names {
			if w.matches(name) && !isListed[name] {
				locks, isListed[name] = append(locks, w.server.lock(name)), true
			}
		}
	}
	sort.Slice(locks, func(a, b int) bool {
		return locks[a]["name"].(string) < locks[b]["name"].(string)
	})
	w.add("snapshot", object{"locks": locks, "revision": w.sent, "first": true})
}

func (w *watcher) addLeader() {
	if c := w.leader; c == nil {
		w.add("no_leader", object{"leader": nil, "revision": w.sent})
	} else {
		w.add("leader", object{
			"leader": object{"fencing_token": c.token, "value": c.Metadata}, "revision": w.sent,
		})
	}
}

func (w *watcher) flush(to io.Writer) {
	if w.unsent.Len() == 0 {
		w.add("progress", object{"revision": w.sent})
	}
	_, _ = w.unsent.WriteTo(to)
}

func (w *watcher) collect(timeout <-chan time.Time) bool {
	s := w.server
	s.mu.Lock()
	defer s.mu.Unlock()
	if w.sent >= s.revision() && !s.await(w.ctx, timeout) {
		return false
	}
	for w.sent < s.revision() {
		e := s.events[w.sent+1-firstRevision]
		w.sent++
		if w.matches(e.Name) && !w.isElection {
			w.add(e.Type, e)
		} else if w.matches(e.Name) && e.leader != w.leader {
			w.leader = e.leader
			w.addLeader()
		}
	}
	return true
}

// waitResults is the stream of one session.
type waitResults struct {
	request
	messages
	server   *server
	owner    *session
	sent     int // The stream has dealt with this many of the session's ended waits.
	hasEnded bool
}

func (s *server) followSession(r request) any {
	owner, refused := s.liveSession(r.target)
	if refused != nil {
		return refused
	}
	return &waitResults{request: r, server: s, owner: owner, sent: len(owner.endedWaits)}
}

func (w *waitResults) flush(to io.Writer) {
	if w.unsent.Len() == 0 {
		w.add("progress", object{})
	}
	_, _ = w.unsent.WriteTo(to)
}

func (w *waitResults) collect(timeout <-chan time.Time) bool {
	s := w.server
	s.mu.Lock()
	defer s.mu.Unlock()
	if w.hasEnded || (w.sent == len(w.owner.endedWaits) && !s.await(w.ctx, timeout)) {
		return false
	}
	for _, c := range w.owner.endedWaits[w.sent:] {
		result := c.grant
		if result == nil {
			result = object{"error": refusalOf(c)}
		}
		w.add("result", merge(result, object{"request_id": c.RequestID}))
	}
	w.sent = len(w.owner.endedWaits)
	if _, refused := s.liveSession(w.target); refused != nil {
		w.add("error", object{"error": refused})
		w.hasEnded = true
	}
	return true
}
