// Finds the attempts that wait for a silent node, and moves them to one that serves.
//
// One goroutine looks after all attempts of a client, and all probes share its pings of other
// nodes. An attempt that is answered in time costs only its entry in a map.

package holdfast

import (
	"context"
	"sync"
	"time"
)

const (
	lateJitter    = 100 * time.Millisecond
	pollTime      = 50 * time.Millisecond  // One of the nodes that answer is asked this often.
	nextNodeTime  = 100 * time.Millisecond // Until one answers, a further one is asked this often.
	pingAgainTime = 200 * time.Millisecond
	strayTime     = 100 * time.Millisecond // No request counts as a stray before this time.
	pingsMax      = 4                      // No more pings of one target are unanswered at a time.
	straysMax     = 5                      // A balancer may choose a silent node so often in a row.
	lingerTime    = time.Second            // The goroutine ends after this long without work.
)

var (
	// A ping may need a new connection, which a stall of 250 ms must not cause.
	lateTime = 350 * time.Millisecond
	// A node that owes no answer is pinged after this silence.
	quietTime = 1500 * time.Millisecond
	// An answer that shows a silent node behind a load balancer counts for this long.
	strayingTime = 2 * time.Second
)

type monitor struct {
	connections *connections
	routes      *sync.Map
	wake        chan struct{}
	late, quiet time.Duration

	mu             sync.Mutex
	running        context.Context // It is nil without the goroutine, and ends the pings.
	cancel         func()
	usedAt         instant
	attempts       map[*attempt]struct{}
	targets        map[place]*target
	probes         map[*peer]*probe
	shardNames     map[int]string
	pings          int
	dialAt, pollAt instant
}

func (m *monitor) init(c *connections, routes *sync.Map) {
	m.connections, m.routes, m.wake = c, routes, make(chan struct{}, 1)
	m.late, m.quiet = lateTime+time.Duration(time.Now().Nanosecond())%lateJitter, quietTime
	m.attempts, m.targets = map[*attempt]struct{}{}, map[place]*target{}
	m.probes, m.shardNames = map[*peer]*probe{}, map[int]string{0: mainShard}
}

func (m *monitor) startLocked() {
	m.usedAt = now()
	if m.running == nil {
		m.running, m.cancel = context.WithCancel(backgroundRoot)
		go m.run(m.running)
	}
}

// stop ends the goroutine and its pings. A later attempt starts it again.
func (m *monitor) stop() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stopLocked()
}

// stopIfIdle is stop, unless an attempt is under way.
func (m *monitor) stopIfIdle() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.attempts) == 0 {
		m.stopLocked()
	}
}

func (m *monitor) stopLocked() {
	if m.running != nil {
		m.cancel()
	}
	m.running = nil
	for _, t := range m.targets {
		t.closeSpare()
	}
}

func (m *monitor) run(ctx context.Context) {
	for ctx.Err() == nil {
		await(ctx, ctx, m.wake, m.tick(ctx))
	}
}

// tick sends the pings that are due. It returns when to look again, which is before any new attempt
// can be late.
func (m *monitor) tick(ctx context.Context) (next instant) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if ctx.Err() != nil {
		return 0
	}
	at, late, inUse := now(), map[*peer]*attempt{}, map[*target]bool{}
	next = at + m.late
	for a := range m.attempts {
		inUse[a.peer.target] = true
		if m.hasStrayed(a, at) {
			a.hasStrayed = true
			m.cutLocked(a, a.peer.target)
		} else if due := m.dueAt(a); due > at {
			next = lesser(next, due)
		} else if late[a.peer] == nil || !a.isIdle {
			late[a.peer] = a
		}
	}
	for peer, p := range m.probes {
		if late[peer] == nil || peer.heardAt > p.began {
			m.endLocked(p)
			delete(late, peer)
		}
	}
	if len(late) > 0 {
		m.probeLocked(late, at)
		return at + pollTime/2
	}
	for _, t := range m.targets {
		if !inUse[t] && at-t.pingedAt >= lingerTime {
			t.closeSpare()
		}
		if at < t.straysUntil {
			next = lesser(next, at+pollTime/2)
		}
	}
	if len(m.attempts) == 0 && m.pings == 0 && at-m.usedAt >= lingerTime {
		m.stopLocked()
	}
	return next
}

// hasStrayed says whether to repeat the attempt without a ping. A load balancer that is known to
// have a silent node may choose that one again and again, for the pings too.
func (m *monitor) hasStrayed(a *attempt, at instant) bool {
	t := a.peer.target
	isSuspect := at < t.straysUntil && !a.isIdle && !a.isHedged && a.cuts < straysMax
	return isSuspect && at-a.since >= greater(strayTime, 4*t.usualTime)
}

// dueAt returns when the attempt calls for a probe.
func (m *monitor) dueAt(a *attempt) instant {
	p := a.peer
	switch {
	case a.isIdle:
		return greater(a.since, greater(p.heardAt, p.probedAt)) + m.quiet
	case p.target.isSilent && !p.target.isBalanced && a.cuts == 0 && p.probedAt <= a.since:
		return a.since
	}
	// The time doubles, so that a call also gets through where every connection is slow.
	doublings := a.cuts
	if now() < p.target.straysUntil {
		doublings = greater(0, a.cuts-straysMax)
	}
	due := a.since + m.late<<lesser(doublings, 4) + p.slack()
	return greater(due, p.probedAt+greater(nextNodeTime, (p.probedAt-a.since)/4))
}

func (m *monitor) probeLocked(late map[*peer]*attempt, at instant) {
	var newest *probe
	routes := map[*route]bool{}
	for peer, a := range late {
		p := m.probes[peer]
		if p == nil {
			p = &probe{peer: peer, began: at, askOthersAt: at + m.late + peer.slack()}
			m.probes[peer] = p
		}
		if !a.isIdle {
			p.askOthersAt = lesser(p.askOthersAt, at+nextNodeTime+peer.slack())
		}
		pause := peer.target.slowdown(at)
		if at >= p.pingAt && peer.target.pings < pingsMax {
			m.pingLocked(peer.target)
			p.pingAt = greater(p.askOthersAt, at+pingAgainTime+pause)
		}
		if at >= p.askOthersAt {
			routes[a.route], peer.target.doubtedAt = true, at
			if newest == nil || p.began > newest.began {
				newest = p
			}
		}
	}
	if newest != nil {
		m.askOthersLocked(newest, m.othersLocked(routes), at)
	}
}

// othersLocked returns the targets of these routes that neither have a probe nor owe an answer.
func (m *monitor) othersLocked(routes map[*route]bool) (others []*target) {
	isProbed := map[*target]bool{}
	for peer := range m.probes {
		isProbed[peer.target] = true
	}
	for route := range routes {
		for _, endpoint := range route.endpoints {
			for _, address := range m.connections.nameOf(endpoint).choices() {
				if t := m.targetLocked(endpoint, address); t.pings == 0 && !isProbed[t] {
					others = append(others, t)
				}
			}
		}
	}
	return others
}

// askOthersLocked polls the nodes that answer, in turn. It goes on adding others, because the first
// may be cut off too.
func (m *monitor) askOthersLocked(p *probe, others []*target, at instant) {
	var polled, added *target
	for _, t := range others {
		if t.answeredAt >= p.began && !t.isSilent {
			if polled == nil || t.pingedAt < polled.pingedAt {
				polled = t
			}
		} else if added == nil || p.rank(t) < p.rank(added) {
			added = t
		}
	}
	pause := p.peer.target.slowdown(at)
	if polled != nil && at >= m.pollAt {
		m.pingLocked(polled)
		m.pollAt = at + pollTime + pause
	}
	if added != nil && at >= m.dialAt && (polled == nil || at >= m.dialAt+nextNodeTime) {
		m.pingLocked(added)
		m.dialAt = at + nextNodeTime + pause
	}
}

// rank is lowest for the target to ask next. Only the peer's own shard knows of its election.
func (p *probe) rank(t *target) instant {
	if t.pingedAt >= p.began {
		return t.pingedAt
	} else if t.isSilent || t.node.shard != p.peer.node.shard {
		return p.began - 1
	}
	return p.began - 2
}

func (m *monitor) endLocked(p *probe) {
	p.peer.probedAt = now()
	delete(m.probes, p.peer)
}

func (m *monitor) onStatusLocked(from *target, s status) {
	if s.term > 0 {
		from.onAnswer(s.node)
		from.answeredAt = s.askedAt
		if len(s.silent) > 0 {
			from.onSilentNode()
		}
	}
	// Nodes that are slow to answer a ping are asked less often.
	lag := lesser(now()-s.askedAt, backoffMax)
	m.pollAt = greater(m.pollAt, now()+lag)
	isOtherNode := from.isBalanced && m.probes[from.peers[s.node]] == nil
	if isOtherNode || m.targets[from.place] != from {
		defer from.closeSpare() // A new connection may reach the node in question.
	}
	for peer, p := range m.probes {
		switch p.judge(from, s, now()) {
		case stay:
			m.endLocked(p)
			peer.probedAt += lag
			m.resendLocked(peer, s)
		case leave:
			m.endLocked(p)
			m.leaveLocked(peer, from)
		}
	}
	if found, ok := m.routes.Load(s.node.shard); ok && s.isReady && s.leads {
		found.(*route).onLeader(from.endpoint)
	}
}

// resendLocked cuts short the late requests that may have been passed on to a former leader, or by
// a load balancer to a silent follower.
func (m *monitor) resendLocked(p *peer, s status) {
	if !s.isReady || s.node.shard != p.node.shard {
		return
	}
	p.term, p.leads = s.term, (s.node == p.node && s.leads) || (p.leads && s.term == p.term)
	for a := range m.attempts {
		mayBeLost := a.term < s.term || (p.target.isBalanced && len(s.silent) > 0)
		if a.peer == p && !a.isIdle && mayBeLost && s.askedAt-a.since >= m.late {
			p.target.onSilentNode()
			m.cutLocked(a, p.target)
		}
	}
}

// leaveLocked moves everything that waits for a peer, and all later requests, to another target.
func (m *monitor) leaveLocked(p *peer, to *target) {
	c, from := m.connections, p.target
	from.isSilent = true
	from.onSilentNode()
	c.nameOf(from.endpoint).note(from.address, true)
	c.nameOf(to.endpoint).prefer(to.address)
	c.pool.dropIdle()
	if to.isBalanced && to.spare != nil {
		// A new connection might lead to the silent node again.
		c.answeredAt.Store(int64(now()))
		c.pool.adopt(*to.spare)
		to.spare = nil
	}
	m.routes.Range(func(_, each any) bool {
		each.(*route).move(from.endpoint, to.endpoint)
		return true
	})
	for a := range m.attempts {
		if a.peer == p || a.peer == from.peers[nodeID{}] {
			m.cutLocked(a, to)
		}
	}
}

func (m *monitor) cutLocked(a *attempt, to *target) {
	a.movesTo = to.endpoint
	a.interrupt()
	delete(m.attempts, a)
}

// seek pings the leader's endpoint, or all if that is unknown. Its answer moves the route.
func (m *monitor) seek(r *route, leader nodeID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var all, known []*target
	for _, endpoint := range r.endpoints {
		if t := m.targetLocked(endpoint, ""); t.node == leader && !t.isSilent {
			known = append(known, t)
		} else {
			all = append(all, t)
		}
	}
	if len(known) == 0 {
		known = all
	}
	m.startLocked()
	for _, t := range known {
		if t.pings < pingsMax {
			m.pingLocked(t)
		}
	}
}
