// The rules of docs/reference/semantics.md for one node, in memory. All times are in ms.

package holdfasttest

import (
	"fmt"
	"math"
	"time"
)

const (
	sessionTTLMs = 30_000
	leaseTTLMs   = 30_000
	dayMs        = 86_400_000

	unlimitedWaitMs = 1<<32 - 1
)

// Tokens are as large as a cluster's, so that a column or a variable of 32 bits fails in tests.
const firstRevision int64 = 1_900_000_000_000_001

type object = map[string]any

// refusal is the member "error" of a response.
type refusal object

func refuse(code, format string, args ...any) refusal {
	return refusal{"code": code, "message": fmt.Sprintf(format, args...), "outcome": "none"}
}

func (r refusal) with(member string, value any) refusal {
	return merge(r, object{member: value})
}

func merge(first, second object) object {
	both := object{}
	for _, each := range []object{first, second} {
		for member, value := range each {
			both[member] = value
		}
	}
	return both
}

// checkRange refuses a duration that a cluster would refuse by default.
func checkRange(field string, value, least, most int64) refusal {
	if value < least || value > most {
		r := refuse(
			"BAD_REQUEST", "%s is %d; it must be from %d to %d (milliseconds)",
			field, value, least, most,
		)
		return r.with("field", field).with("reason", "out_of_range")
	}
	return nil
}

type session struct {
	ttlMs, deadline int64
	isClosed        bool
	secret          string
	endedWaits      []*claim // These have left the queue, with or without a grant.
}

// body has the members of all requests that the node implements.
type body struct {
	RequestID      string   `json:"request_id"`
	SessionID      string   `json:"session_id"`
	MoreNames      []string `json:"more_names"`
	TTLMs          int64    `json:"ttl_ms"`
	WaitMs         int64    `json:"wait_ms"`
	HoldMsMin      int64    `json:"hold_ms_min"`
	HoldMsMax      int64    `json:"hold_ms_max"`
	AnswerQueued   bool     `json:"answer_queued"`
	AcceptsHoldMax bool     `json:"accepts_hold_max"`
	LockDelayMs    int64    `json:"lock_delay_ms"`
	Mode, Owner    string
	Secret         string
	Permits        int
	Capacity       int
	Metadata       *string
	MetadataOrder  int64 `json:"metadata_order"`
}

type state int

const (
	waiting state = 1 << iota
	held
	delayed
	ended
)

// claim is one acquire, which is in turn a wait, a lease and a delay.
type claim struct {
	body
	names        []string
	session      *session
	state        state
	deadline     int64 // The present state ends at this time.
	token, since int64
	cause        string // This is why the wait or the lease ended.
	delay        string
	grant        object
}

type event struct {
	Type     string `json:"type"`
	Revision int64  `json:"revision"`
	Name     string `json:"name"`
	Token    int64  `json:"fencing_token"`
	Cause    string `json:"cause,omitempty"`

	leader *claim // This is the lock's oldest holder once the operation was complete.
}

// machine needs a call of settle before and after each operation.
type machine struct {
	began   time.Time
	now     int64
	claims  []*claim // These have not ended, and are in the order of their arrival.
	leases  map[string]*claim
	events  []event // The event with revision r is at index r-firstRevision.
	stamped int     // The events before this index have their leader.
}

// on returns the claims on a lock that are in one of the states.
func (m *machine) on(name string, states state) (found []*claim) {
	for _, c := range m.claims {
		for _, each := range c.names {
			if each == name && c.state&states != 0 {
				found = append(found, c)
			}
		}
	}
	return found
}

func (m *machine) leader(name string) *claim {
	if holders := m.on(name, held); len(holders) > 0 {
		return holders[0]
	}
	return nil
}

// settle reads the clock, ends what is due, and hands the locks over. It reports whether there are
// new events since its last call.
func (m *machine) settle() bool {
	m.now = time.Since(m.began).Milliseconds()
	for _, c := range m.claims {
		m.expire(c)
	}
	var live []*claim
	blocked := map[string]bool{}
	for _, c := range m.claims {
		canPass := c.state == waiting
		for _, name := range c.names {
			canPass = canPass && !blocked[name] && m.fits(c, name)
		}
		if canPass {
			m.grant(c)
			c.session.endedWaits = append(c.session.endedWaits, c)
		}
		for _, name := range c.names {
			blocked[name] = blocked[name] || c.state == waiting
		}
		if c.state != ended {
			live = append(live, c)
		}
	}
	m.claims = live
	hasNews := m.stamped < len(m.events)
	for ; m.stamped < len(m.events); m.stamped++ {
		m.events[m.stamped].leader = m.leader(m.events[m.stamped].Name)
	}
	return hasNews
}

func (m *machine) expire(c *claim) {
	isDue, isSessionDead := m.now >= c.deadline, m.now >= c.session.deadline
	switch {
	case c.state == waiting && isSessionDead && c.session.deadline < c.deadline:
		m.leave(c, "SESSION_EXPIRED")
	case c.state == waiting && isDue:
		m.leave(c, "WAIT_TIMEOUT")
	case c.state == held && isSessionDead:
		m.end(c, "session_expired", true, false)
	case c.state == held && isDue && c.deadline == c.since+c.HoldMsMax:
		m.end(c, "max_hold", true, false)
	case c.state == held && isDue:
		m.end(c, "expired", true, false)
	case c.state == delayed && isDue:
		m.endDelay(c, "expired")
	}
}

func (m *machine) fits(c *claim, name string) bool {
	others := m.on(name, held|delayed)
	if c.Mode == "semaphore" {
		taken := permitsOf(others) + c.Permits
		for _, other := range others {
			if taken > other.Capacity {
				return false
			}
		}
		return taken <= c.Capacity
	}
	return len(others) == 0 || (c.Mode == "shared" && others[0].Mode == "shared")
}

func permitsOf(claims []*claim) (sum int) {
	for _, c := range claims {
		sum += c.Permits
	}
	return sum
}

func (m *machine) acquire(name string, asked body, s *session) (*claim, refusal) {
	c := &claim{body: asked, session: s, state: waiting, deadline: m.now + asked.WaitMs}
	c.names = append([]string{name}, asked.MoreNames...)
	if c.TTLMs == 0 {
		c.TTLMs = leaseTTLMs
	}
	if c.Mode == "" {
		c.Mode = "exclusive"
	}
	if r := checkRange("ttl_ms", c.TTLMs, 1000, dayMs); r != nil {
		return nil, r
	} else if c.WaitMs == unlimitedWaitMs {
		c.deadline = math.MaxInt64
	} else if r := checkRange("wait_ms", c.WaitMs, 0, 3_600_000); r != nil {
		return nil, r
	}
	busy := ""
	for _, name := range c.names {
		others := m.on(name, waiting|held|delayed)
		if len(others) > 0 && (others[0].Capacity == 0) != (c.Capacity == 0) {
			return nil, refuse("MODE_MISMATCH", "The lock is in use with another mode.").
				with("name", name)
		} else if busy == "" && (len(m.on(name, waiting)) > 0 || !m.fits(c, name)) {
			busy = name
		}
	}
	if busy != "" && c.WaitMs == 0 {
		return nil, refuse("LOCK_BUSY", "The lock is taken.").with("name", busy).
			with("holder", m.row(m.leader(busy)))
	}
	for _, other := range m.claims {
		if busy != "" && c.Owner != "" && other.Owner == c.Owner && other.state != delayed {
			r := refuse(
				"BAD_REQUEST",
				"the fake node detects no deadlocks, so an owner with a lock cannot wait",
			)
			return nil, r.with("field", "owner")
		}
	}
	m.claims = append(m.claims, c)
	if busy == "" {
		m.grant(c)
	} else {
		m.emit("queued", c, "")
	}
	return c, nil
}

func (m *machine) grant(c *claim) {
	c.since = m.now
	m.issue(c)
}

// revision is that of the newest event.
func (m *machine) revision() int64 {
	return firstRevision - 1 + int64(len(m.events))
}

// move gives a lease to another session, under a new id and token.
func (m *machine) move(c *claim, to *session) {
	moved := *c
	c.state, c.cause, moved.session = ended, "taken_over", to
	moved.MetadataOrder = 0
	m.claims = append(m.claims, &moved)
	m.issue(&moved)
}

func (m *machine) issue(c *claim) {
	c.state, c.token = held, m.revision()+1
	m.renew(c)
	id := newID()
	c.grant = merge(m.period(c.deadline, c.TTLMs), object{
		"name": c.names[0], "names": c.names, "lease_id": id, "fencing_token": c.token,
		"mode": c.Mode, "hold_ms_max": c.HoldMsMax, "fencing": "required",
	})
	m.leases[id] = c
	m.emit("granted", c, "")
}

func (m *machine) renew(c *claim) {
	c.deadline = m.now + c.TTLMs
	if c.deadline > c.session.deadline {
		c.deadline = c.session.deadline
	}
	if c.HoldMsMax > 0 && c.deadline > c.since+c.HoldMsMax {
		c.deadline = c.since + c.HoldMsMax
	}
}

func (m *machine) leave(c *claim, cause string) {
	c.state, c.cause = ended, cause
	c.session.endedWaits = append(c.session.endedWaits, c)
	m.emit("left", c, cause)
}

// end ends a lease. A minimum hold or a lock delay may keep its locks taken.
func (m *machine) end(c *claim, cause string, isUnfinished, isUnused bool) {
	c.state, c.cause, c.deadline = ended, cause, m.now
	if until := c.since + c.HoldMsMin; !isUnused && until > c.deadline {
		c.state, c.delay, c.deadline = delayed, "hold_ms_min", until
	}
	if until := m.now + c.LockDelayMs; isUnfinished && until > c.deadline {
		c.state, c.delay, c.deadline = delayed, "lock_delay", until
	}
	m.emit("ended", c, cause)
}

func (m *machine) endDelay(c *claim, cause string) {
	c.state = ended
	m.emit("delay_ended", c, cause)
}

// force ends all leases and delays of a lock, and returns them.
func (m *machine) force(name string) []*claim {
	claims := m.on(name, held|delayed)
	for _, c := range claims {
		if c.state == held {
			m.end(c, "forced", false, true)
		} else {
			m.endDelay(c, "forced")
		}
	}
	return claims
}

func (m *machine) emit(kind string, c *claim, cause string) {
	for _, name := range c.names {
		e := event{
			Type: kind, Revision: m.revision() + 1, Name: name, Token: c.token,
			Cause: cause,
		}
		if kind == "ended" && m.leader(name) != nil {
			e.Type = "share_ended"
		}
		m.events = append(m.events, e)
	}
}

func (m *machine) period(deadline, ttlMs int64) object {
	return object{"cluster_time": m.now, "expires_at": deadline, "ttl_ms": ttlMs}
}

// row describes a lease as readers of its lock see it.
func (m *machine) row(c *claim) object {
	if c == nil {
		return nil
	}
	return object{
		"fencing_token": c.token, "metadata": c.Metadata, "mode": c.Mode, "since": c.since,
		"expires_at": c.deadline, "expires_in_ms": c.deadline - m.now,
		"hold_ms_min": c.HoldMsMin, "hold_ms_max": c.HoldMsMax, "lock_delay_ms": c.LockDelayMs,
	}
}

func (m *machine) lock(name string) object {
	holders, taken, rows := m.on(name, held), m.on(name, held|delayed), []object{}
	for at := 0; at < len(holders) && at < 100; at++ {
		rows = append(rows, m.row(holders[at]))
	}
	lock := object{
		"name": name, "mode": nil, "holder": m.row(m.leader(name)), "holders": rows,
		"holder_count": len(holders), "permits_taken": permitsOf(taken),
		"waiters":       len(m.on(name, waiting)),
		"last_revision": 0, "revision": m.revision(), "cluster_time": m.now,
	}
	for _, c := range taken {
		lock["mode"] = c.Mode
		if c.state == delayed {
			lock["delay"] = c.delay
		}
	}
	for _, e := range m.events {
		if e.Name == name && e.Token > 0 {
			lock["last_revision"] = e.Revision
		}
	}
	return lock
}
