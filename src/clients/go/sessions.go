// Chooses the session of an acquire, and opens it.
//
// A shard has one shared session. A dead process's waits live as long as their session, and each
// would be granted in turn. So a wait that stands behind another claim of this client takes a
// session with its own TTL, which ends together with the lease ahead of it.

package holdfast

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"
)

const (
	furtherMax = 4 // A shard has at most this many sessions beside the shared one.
	// A further session is not asked for again this soon after a refusal.
	refusedTime = 30 * time.Second
)

type sessionKey struct {
	shard  string
	ttlMs  int64  // The session was opened with this TTL. It is 0 for the shared session.
	serial int    // This tells a session from earlier ones whose TTL a grant has raised.
	own    string // This is the key of the one call that uses the session, if it is detachable.
}

// opening is a session, or the attempt to open one. The client's mutex protects its fields.
type opening struct {
	done    chan struct{}
	session *session
	err     error
	endedAt instant
	isLetGo bool   // The one call that wanted the session has ended.
	seen    faults // A caller whose context ends first gets these as the reason.
}

// sessionTable groups the openings by sessionKey.own, so that a call looks only at its own.
type sessionTable map[string]map[sessionKey]*opening

func (t sessionTable) get(key sessionKey) *opening { return t[key.own][key] }

func (t sessionTable) put(key sessionKey, o *opening) {
	if t[key.own] == nil {
		t[key.own] = map[sessionKey]*opening{}
	}
	t[key.own][key] = o
}

// remove deletes the opening, unless a newer one has replaced it under the same key.
func (t sessionTable) remove(key sessionKey, o *opening) {
	if t.get(key) == o {
		delete(t[key.own], key)
	}
	if len(t[key.own]) == 0 {
		delete(t, key.own)
	}
}

func isRefusal(err error) bool { return isInvalid(err) || errors.Is(err, ErrLimit) }

func (c *Client) chooseSession(
	ctx context.Context, shard string, ttlMs int64, isBehind bool,
) (*session, error) {
	shared, err := c.sessionOf(ctx, sessionKey{shard: shard})
	if err != nil {
		return nil, err
	} else if ttlMs == 0 {
		ttlMs = shared.firstTTLMs
	}
	if shared.takes(ttlMs, isBehind) {
		return shared, nil
	}
	s, err := c.sessionOf(ctx, c.furtherKey(shard, ttlMs))
	if isRefusal(err) {
		c.log.debug("a wait uses the shared session, since another was refused", "error", err)
		return c.sessionOf(ctx, sessionKey{shard: shard})
	}
	return s, err
}

// takes says whether the shared session suits an acquire, and then notes its TTL.
func (s *session) takes(ttlMs int64, isBehind bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	askedMs := s.askedTTLMs.Load()
	// A longer TTL would raise that of the shared session, and prolong the waits in it.
	if ttlMs > askedMs {
		for _, p := range s.pending {
			isBehind = isBehind || p.isBehind
		}
	}
	if isBehind && ttlMs != askedMs {
		return false
	}
	s.askedTTLMs.Store(greater(askedMs, ttlMs))
	return true
}

// furtherKey returns the session with that TTL if there may be one, or else the nearest longer one,
// or the longest. A grant raises the TTL of a session that is too short for it.
func (c *Client) furtherKey(shard string, ttlMs int64) sessionKey {
	c.mu.Lock()
	defer c.mu.Unlock()
	nearest, nearestMs := sessionKey{shard: shard}, int64(0)
	count, isThere := 0, false
	for key, o := range c.sessions[""] {
		isRefused := isRefusal(o.err) && now()-o.endedAt < refusedTime
		if key.shard != shard || key.ttlMs == 0 || c.closed.Err() != nil {
			continue
		} else if (o.err != nil && !isRefused) || (o.session != nil && o.session.ctx.Err() != nil) {
			c.sessions.remove(key, o)
			continue
		}
		ownMs := key.ttlMs
		if o.session != nil {
			ownMs = greater(ownMs, o.session.askedTTLMs.Load())
		}
		count++
		isThere = isThere || ownMs == ttlMs
		isNearer := ownMs >= ttlMs && ownMs < nearestMs
		if !isRefused && (isNearer || (nearestMs < ttlMs && ownMs > nearestMs)) {
			nearest, nearestMs = key, ownMs
		}
	}
	if count >= furtherMax || isThere {
		return nearest
	}
	wanted := sessionKey{shard: shard, ttlMs: ttlMs}
	for c.sessions.get(wanted) != nil {
		wanted.serial++
	}
	c.openLocked(wanted, c.config.Timeout)
	return wanted
}

// sessionOf returns a usable session. Callers share one opening, and none of them can stop it.
func (c *Client) sessionOf(ctx context.Context, key sessionKey) (*session, error) {
	c.mu.Lock()
	var open *session
	if o := c.sessions.get(key); o != nil && o.err == nil {
		open = o.session
	}
	c.mu.Unlock()
	if open != nil && c.closed.Err() == nil && ctx.Err() == nil && open.use() {
		return open, nil
	}
	deadline := now() + c.config.Timeout
	for spent := (*opening)(nil); ; {
		c.mu.Lock()
		o := c.sessions.get(key)
		isOwn := o == nil || o == spent || (o.err != nil && (key.ttlMs == 0 || !isRefusal(o.err)))
		if isOwn && c.closed.Err() == nil {
			o = c.openLocked(key, greater(50*time.Millisecond, deadline-now()))
		}
		c.mu.Unlock()
		if c.closed.Err() == nil {
			await(ctx, c.closed, o.done, forever)
		}
		switch {
		case c.closed.Err() != nil:
			return nil, ErrClosed
		case ctx.Err() != nil:
			c.mu.Lock()
			defer c.mu.Unlock()
			return nil, c.failure(ctx, &request{}, o.seen)
		case o.err == nil && o.session.use():
			return o.session, nil
		case o.err != nil && (isOwn || now() >= deadline ||
			!errors.Is(o.err, ErrUnavailable) || errors.Is(o.err, ErrTLS)):
			return nil, o.err
		}
		spent = o
	}
}

func (c *Client) openLocked(key sessionKey, timeout time.Duration) *opening {
	o := &opening{done: make(chan struct{}), seen: faults{}}
	c.sessions.put(key, o)
	c.spawnLocked(func() {
		s, err := c.open(key, timeout, o.seen)
		c.mu.Lock()
		o.session, o.err, o.endedAt = s, err, now()
		if err == nil {
			o.seen = nil
			c.superviseLocked(key, o)
		} else if key.own != "" {
			c.sessions.remove(key, o)
		}
		c.mu.Unlock()
		close(o.done)
	})
	return o
}

type openedSession struct {
	period
	ID            string `json:"session_id"`
	Secret, Shard string
}

func (c *Client) newSession(key sessionKey) *session {
	return &session{
		client: c, shard: key.shard, own: key.own, wake: make(chan struct{}, 1),
		acknowledgeDue: make(chan struct{}, 1),
		fault:          unanswered, waitMax: waitMax, renewedAt: now(),
		leases: map[string]*Lease{}, orphans: map[string]bool{}, pending: map[string]*pending{},
	}
}

func (c *Client) open(key sessionKey, timeout time.Duration, seen faults) (*session, error) {
	var opened openedSession
	s := c.newSession(key)
	host, _ := os.Hostname()
	r := s.request("POST", "/v1/sessions", "secret", nil, &opened)
	r.key, r.timeout = newKey(), timeout
	body := object{"request_id": r.key, "metadata": fmt.Sprint(host, " ", os.Getpid())}
	r.body = body
	if key.ttlMs > 0 {
		body["ttl_ms"] = key.ttlMs
	}
	r.query.Set("shard", key.shard)
	r.onFault = func(endpoint string, fault *Error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		seen[endpoint] = fault
	}
	if err := c.call(c.closed, r); err != nil {
		return nil, err
	}
	s.begin(opened)
	s.noteSequences(r)
	return s, nil
}

func (s *session) begin(opened openedSession) {
	s.id, s.secret, s.usedAt = opened.ID, opened.Secret, now()
	s.ttlMs, s.firstTTLMs = opened.TTLMs, opened.TTLMs
	s.askedTTLMs.Store(opened.TTLMs)
	s.ctx, s.cancel = context.WithCancel(s.client.closed)
}
