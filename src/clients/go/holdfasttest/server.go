// The part of the HTTP API that the clients use.

package holdfasttest

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"reflect"
	"strings"
	"sync"
	"time"
)

// The node looks for expired leases, waits and delays this often.
const tickTime = 10 * time.Millisecond

var statuses = map[any]int{
	"BAD_REQUEST": 400, "NOT_FOUND": 404, "METHOD_NOT_ALLOWED": 405, "WAIT_TIMEOUT": 408,
	"STALE_LEASE": 410, "SESSION_EXPIRED": 410, "SHUTTING_DOWN": 503, "FORBIDDEN": 403,
}

type request struct {
	body
	ctx    context.Context
	target string // This is the lock's name or the id in the path.
	query  url.Values
}

// result is what a request id of an acquire stands for. A cancel that comes first stores no name.
type result struct {
	name    string
	asked   body
	claim   *claim
	refusal refusal
}

type server struct {
	closed, stopped chan struct{}

	mu sync.Mutex
	machine
	changed  chan struct{} // This channel is closed and replaced after each new event.
	sessions map[string]*session
	opened   map[string]object
	results  map[string]*result
}

// A route returns an object, a refusal or a stream. It runs with the mutex held.
var routes = map[string]func(*server, request) any{
	"GET /v1/shards": func(*server, request) any {
		return object{"shards": []any{}, "lock": object{"shard": "main"}}
	},
	"POST /v1/sessions":             (*server).open,
	"POST /v1/sessions/*/renew":     (*server).renewSession,
	"POST /v1/sessions/*/take-over": (*server).takeOver,
	"GET /v1/sessions/*/leases":     (*server).listLeases,
	"GET /v1/sessions/*/watch":      (*server).followSession,
	"DELETE /v1/sessions/*":         (*server).closeSession,
	"POST /v1/locks/*/acquire":      (*server).acquireOnce,
	"DELETE /v1/requests/*":         (*server).cancel,
	"POST /v1/leases/*/renew":       (*server).renewLease,
	"DELETE /v1/leases/*":           (*server).release,
	"GET /v1/locks/*":               func(s *server, r request) any { return s.lock(r.target) },
	"GET /v1/locks/*/watch":         func(s *server, r request) any { return s.watch(r, false) },
	"GET /v1/watch":                 func(s *server, r request) any { return s.watch(r, false) },
	"GET /v1/elections/*/observe":   func(s *server, r request) any { return s.watch(r, true) },
}

func newServer() *server {
	s := &server{
		closed: make(chan struct{}), stopped: make(chan struct{}), changed: make(chan struct{}),
		machine:  machine{began: time.Now(), leases: map[string]*claim{}},
		sessions: map[string]*session{}, opened: map[string]object{}, results: map[string]*result{},
	}
	go func() {
		defer close(s.stopped)
		ticker := time.NewTicker(tickTime)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				s.settled(func() {})
			case <-s.closed:
				return
			}
		}
	}()
	return s
}

func (s *server) close() {
	close(s.closed)
	<-s.stopped
}

// settled runs one operation on the machine.
func (s *server) settled(operation func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.announce()
	operation()
	s.announce()
}

// announce settles the machine, and wakes the waits and streams if something has changed.
func (s *server) announce() {
	if s.settle() {
		close(s.changed)
		s.changed = make(chan struct{})
	}
}

// await lets go of the mutex until a change or a timeout. It returns false if the request is over.
func (s *server) await(ctx context.Context, timeout <-chan time.Time) bool {
	changed := s.changed
	s.mu.Unlock()
	defer s.mu.Lock()
	select {
	case <-changed:
	case <-timeout:
	case <-ctx.Done():
		return false
	case <-s.closed:
		return false
	}
	return true
}

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	switch answer := s.serve(r).(type) {
	case stream:
		serveStream(w, answer)
	case refusal:
		status, isListed := statuses[answer["code"]]
		if !isListed {
			status = http.StatusConflict
		}
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(object{"error": answer})
	case object:
		if answer["queued"] != nil {
			w.WriteHeader(http.StatusAccepted)
		}
		_ = json.NewEncoder(w).Encode(answer)
	}
}

func (s *server) serve(sent *http.Request) (answer any) {
	r := request{ctx: sent.Context(), query: sent.URL.Query()}
	parts := strings.Split(sent.URL.EscapedPath(), "/")
	if len(parts) > 3 {
		r.target, _ = url.PathUnescape(parts[3])
		parts[3] = "*"
	}
	path := " " + strings.Join(parts, "/")
	route := routes[sent.Method+path]
	if route == nil {
		code := "NOT_FOUND"
		for known := range routes {
			if strings.HasSuffix(known, path) {
				code = "METHOD_NOT_ALLOWED"
			}
		}
		return refuse(code, "the fake node does not implement %s %s", sent.Method, sent.URL.Path)
	} else if shard := r.query.Get("shard"); shard != "" && shard != "main" {
		return refuse("BAD_REQUEST", "the fake node has only the shard main").with("field", "shard")
	}
	decoder := json.NewDecoder(sent.Body)
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&r.body); err != nil && err != io.EOF {
		if _, field, isUnknown := strings.Cut(err.Error(), "unknown field "); isUnknown {
			field = strings.Trim(field, `"`)
			return refuse("BAD_REQUEST", "the fake node does not implement %s", field).
				with("field", field)
		}
		return refuse(
			"BAD_REQUEST", "the fake node takes only requests as the clients send them: %v", err,
		)
	}
	_, _ = io.Copy(io.Discard, sent.Body) // Only then does the context end when the client leaves.
	s.settled(func() { answer = route(s, r) })
	return answer
}

func newID() string {
	var id [16]byte
	if _, err := rand.Read(id[:]); err != nil {
		panic("holdfasttest: no random numbers: " + err.Error())
	}
	return hex.EncodeToString(id[:])
}

func (s *server) liveSession(id string) (*session, refusal) {
	if found := s.sessions[id]; found != nil && !found.isClosed && found.deadline > s.now {
		return found, nil
	}
	return nil, refuse("SESSION_EXPIRED", "The session has ended or never existed.")
}

// claimsOf returns the claims of a session that are in a state.
func (s *server) claimsOf(owner *session, wanted state) (found []*claim) {
	for _, c := range s.claims {
		if c.session == owner && c.state == wanted {
			found = append(found, c)
		}
	}
	return found
}

// extend renews a session with its leases. A ttlMs of 0 keeps the TTL.
func (s *server) extend(owner *session, ttlMs int64) refusal {
	if ttlMs != 0 {
		if refused := checkRange("ttl_ms", ttlMs, 1000, dayMs); refused != nil {
			return refused
		}
		owner.ttlMs = ttlMs
	}
	if owner.deadline < s.now+owner.ttlMs {
		owner.deadline = s.now + owner.ttlMs
	}
	for _, c := range s.claimsOf(owner, held) {
		s.renew(c)
	}
	return nil
}

func (s *server) open(r request) any {
	if s.opened[r.RequestID] == nil {
		id, opened := newID(), &session{ttlMs: sessionTTLMs, secret: newID()}
		if refused := s.extend(opened, r.TTLMs); refused != nil {
			return refused
		}
		ids := object{"session_id": id, "secret": opened.secret, "request_id": r.RequestID}
		s.sessions[id] = opened
		s.opened[r.RequestID] = merge(ids, s.period(opened.deadline, opened.ttlMs))
	}
	return s.opened[r.RequestID]
}

func (s *server) takeOver(r request) any {
	if s.opened[r.RequestID] == nil {
		old, refused := s.liveSession(r.target)
		if refused != nil {
			return refused
		} else if r.Secret != old.secret {
			return refuse("FORBIDDEN", "the secret of the session is wrong")
		}
		r.TTLMs, old.deadline = old.ttlMs, s.now
		successor := s.sessions[s.open(r).(object)["session_id"].(string)]
		for _, c := range s.claimsOf(old, held) {
			s.move(c, successor)
		}
	}
	opened := s.opened[r.RequestID]
	page, isLive := s.listLeases(request{target: opened["session_id"].(string)}).(object)
	if !isLive {
		page = object{"leases": []object{}, "next_token": nil}
	}
	return merge(page, opened)
}

func (s *server) renewSession(r request) any {
	owner, refused := s.liveSession(r.target)
	if refused == nil {
		refused = s.extend(owner, r.TTLMs)
	}
	if refused != nil {
		return refused
	}
	return s.period(owner.deadline, owner.ttlMs)
}

func (s *server) listLeases(r request) any {
	owner, refused := s.liveSession(r.target)
	if refused != nil {
		return refused
	}
	rows := []object{}
	for _, c := range s.claimsOf(owner, held) {
		rows = append(rows, merge(c.grant, s.row(c)))
	}
	return object{"leases": rows, "next_token": nil, "cluster_time": s.now}
}

func (s *server) closeSession(r request) any {
	owner := s.sessions[r.target]
	if _, refused := s.liveSession(r.target); owner == nil || (refused != nil && !owner.isClosed) {
		return refused
	}
	owner.isClosed = true
	for _, c := range s.claimsOf(owner, waiting) {
		s.leave(c, "CANCELLED")
	}
	for _, c := range s.claimsOf(owner, held) {
		s.end(c, "session_closed", r.query.Has("unfinished"), false)
	}
	return object{"closed": true}
}

func (s *server) acquireOnce(r request) any {
	answersEarly := r.AnswerQueued
	r.AnswerQueued = false // A retry with another value here is still the same request.
	stored, isReplay := s.results[r.RequestID]
	if !isReplay {
		owner, refused := s.liveSession(r.SessionID)
		stored = &result{name: r.target, asked: r.body, refusal: refused}
		if refused == nil {
			stored.claim, stored.refusal = s.acquire(r.target, r.body, owner)
		}
		s.results[r.RequestID] = stored
		s.announce()
	}
	if stored.name != "" && (stored.name != r.target || !reflect.DeepEqual(stored.asked, r.body)) {
		return refuse("REQUEST_MISMATCH", "The request id was used for another request.")
	} else if stored.refusal != nil {
		return stored.refusal.with("request_id", r.RequestID)
	}
	c := stored.claim
	if c.state == waiting && answersEarly {
		return object{"queued": true, "request_id": r.RequestID}
	}
	for c.state == waiting {
		if !s.await(r.ctx, nil) {
			return refuse("SHUTTING_DOWN", "The fake node is closed.").with("outcome", "unknown")
		}
	}
	if c.grant == nil {
		return refusalOf(c)
	}
	return merge(c.grant, object{
		"request_id": r.RequestID, "replay": isReplay, "held": c.state == held,
	})
}

// refusalOf says why a wait has ended without a grant.
func refusalOf(c *claim) refusal {
	ended := refuse(c.cause, "The wait for %q has ended.", c.names[0])
	return ended.with("request_id", c.RequestID)
}

func (s *server) cancel(r request) any {
	if s.results[r.target] == nil {
		s.results[r.target] = &result{
			refusal: refuse("CANCELLED", "The request was cancelled before it arrived."),
		}
	}
	c, code := s.results[r.target].claim, s.results[r.target].refusal["code"]
	if c != nil && c.grant != nil {
		return merge(c.grant, object{"request_id": r.target, "cancelled": false, "code": "OK"})
	} else if c != nil {
		if c.state == waiting {
			s.leave(c, "CANCELLED")
		}
		code = c.cause
	}
	return object{"request_id": r.target, "cancelled": code == "CANCELLED", "code": code}
}

func (s *server) liveLease(id string) (*claim, refusal) {
	c, stale := s.leases[id], refuse("STALE_LEASE", "The lease has ended or never existed.")
	if c == nil {
		return nil, stale
	} else if c.state != held {
		return nil, stale.with("cause", c.cause)
	}
	return c, nil
}

func (s *server) renewLease(r request) any {
	c, refused := s.liveLease(r.target)
	if refused != nil {
		return refused
	} else if r.Metadata != nil && r.MetadataOrder == 0 {
		c.Metadata = r.Metadata
	} else if r.Metadata != nil && r.MetadataOrder >= c.MetadataOrder {
		c.Metadata, c.MetadataOrder = r.Metadata, r.MetadataOrder
	}
	s.renew(c)
	return merge(s.period(c.deadline, c.TTLMs), object{"fencing_token": c.token})
}

func (s *server) release(r request) any {
	if c, refused := s.liveLease(r.target); refused == nil {
		s.end(c, "released", r.query.Has("unfinished"), r.query.Has("unused"))
	} else if refused["cause"] != "released" {
		return refused
	}
	return object{"released": true}
}
