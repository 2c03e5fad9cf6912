// Watches and the observers of elections, as server-sent events.

package holdfasttest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"sort"
	"strconv"
	"strings"
	"time"
)

const progressTime = 2 * time.Second

type stream struct {
	request
	server     *server
	isElection bool
	sent       int // The stream has dealt with the events up to this revision.
	leader     *claim
	unsent     bytes.Buffer
}

// watch fixes the starting point of a stream.
func (s *server) watch(r request, isElection bool) *stream {
	w := &stream{request: r, server: s, isElection: isElection, sent: len(s.events)}
	if first, err := strconv.Atoi(r.query.Get("revision")); err == nil && first > 0 {
		w.sent = first - 1
	}
	for _, e := range s.events {
		if e.Name == r.target && e.Revision <= int64(w.sent) {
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

func (w *stream) matches(name string) bool {
	return name == w.target || (w.target == "" && strings.HasPrefix(name, w.query.Get("prefix")))
}

func (w *stream) add(kind string, data any) {
	text, _ := json.Marshal(data)
	fmt.Fprintf(&w.unsent, "event: %s\ndata: %s\n\n", kind, text)
}

func (w *stream) addSnapshot() {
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

func (w *stream) addLeader() {
	if c := w.leader; c == nil {
		w.add("no_leader", object{"leader": nil, "revision": w.sent})
	} else {
		w.add("leader", object{
			"leader": object{"fencing_token": c.token, "value": c.Metadata}, "revision": w.sent,
		})
	}
}

// run writes the messages until the client leaves or the node closes.
func (w *stream) run(response http.ResponseWriter) {
	response.Header().Set("Content-Type", "text/event-stream")
	progress := time.NewTicker(progressTime)
	defer progress.Stop()
	for isOpen := true; isOpen; isOpen = w.collect(progress.C) {
		if w.unsent.Len() == 0 {
			w.add("progress", object{"revision": w.sent})
		}
		_, _ = w.unsent.WriteTo(response)
		response.(http.Flusher).Flush()
	}
}

// collect waits for new events or for a timeout, and returns false if the stream is over.
func (w *stream) collect(timeout <-chan time.Time) bool {
	s := w.server
	s.mu.Lock()
	defer s.mu.Unlock()
	if w.sent >= len(s.events) && !s.await(w.ctx, timeout) {
		return false
	}
	for w.sent < len(s.events) {
		e := s.events[w.sent]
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
