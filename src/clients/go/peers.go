// What the client knows of the nodes behind its endpoints, and which attempts wait for them.
// The monitor's mutex protects all of it.

package holdfast

import (
	"net/http"
	"strconv"
	"time"
)

// An outage is over after this long without a doubt.
const calmTime = 2 * time.Second

// place is an endpoint, with one of its addresses if its host name has several.
type place struct{ endpoint, address string }

// nodeID names a node. Its zero value stands for one that has not answered yet.
type nodeID struct {
	shard  string
	number int64
}

// target is a place that can be pinged.
type target struct {
	place
	peers      map[nodeID]*peer
	node       nodeID // This node has answered last.
	isBalanced bool   // Several nodes have answered here, as behind a load balancer.
	hidesTerm  bool   // A proxy removes the header with the term, so only timeouts apply.
	isSilent   bool   // It was left or has missed a ping, and has not answered since.
	pings      int    // This many are unanswered.
	// Other nodes have been asked about it, with hardly a break, between these times.
	doubtedSince, doubtedAt instant
	straysUntil             instant       // Until then, it may pass requests to a silent node.
	usualTime               time.Duration // This is the recent time of its answers.

	pingedAt   instant
	answeredAt instant     // The newest ping that was answered with a term began at this time.
	spare      *connection // The next ping uses this connection.
}

// peer is one node as reached at one target.
type peer struct {
	target    *target
	node      nodeID
	term      int64
	leads     bool
	roundTrip time.Duration // This is the time of its fastest answer.
	heardAt   instant       // It last showed at this time that it is alive and knows a leader.
	probedAt  instant       // Its last probe ended at this time.
}

// attempt is a request or a stream that waits for a node.
type attempt struct {
	route      *route
	interrupt  func()
	cuts       int // This many earlier attempts of the call were cut short.
	peer       *peer
	term       int64 // This was the peer's term when the wait began.
	since      instant
	isClosing  bool   // A closed client may still make this attempt.
	isIdle     bool   // No answer is due, as on a stream.
	isHedged   bool   // Its caller sends another beside it, and a late answer still counts.
	hasStrayed bool   // It was cut short without a ping.
	movesTo    string // Once it is cut short, this is the endpoint to try next.
}

func (t *target) peer(node nodeID) *peer {
	if t.peers[node] == nil {
		t.peers[node] = &peer{target: t, node: node}
	}
	return t.peers[node]
}

func (t *target) onAnswer(node nodeID) {
	t.isBalanced = t.isBalanced || (t.node.number != 0 && t.node != node)
	t.node, t.isSilent = node, false
}

func (t *target) onSilentNode() {
	if t.isBalanced {
		t.straysUntil = now() + strayingTime
	}
}

// slowdown lengthens the gaps between pings in an outage that outlasts an election. It carries over
// from one probe to the next, so that pings do not add to an overload.
func (t *target) slowdown(at instant) time.Duration {
	if t.doubtedAt == 0 || at-t.doubtedAt > calmTime {
		t.doubtedSince = at
	}
	return lesser(greater(0, at-t.doubtedSince-time.Second)/10, backoffMax)
}

func (t *target) closeSpare() {
	if t.spare != nil {
		t.spare.CloseIdleConnections()
		t.spare = nil
	}
}

func numberIn(header http.Header, name string) int64 {
	number, _ := strconv.ParseInt(header.Get(name), 10, 64)
	return number
}

// targetLocked returns the target of an address. Without one, it is that of the next connection.
func (m *monitor) targetLocked(endpoint, address string) *target {
	addresses := m.connections.nameOf(endpoint).choices()
	if address == "" || len(addresses) == 1 {
		address = addresses[0]
	}
	at := place{endpoint, address}
	if m.targets[at] == nil {
		for old, t := range m.targets {
			if old.endpoint == endpoint && indexOf(addresses, old.address) < 0 {
				t.closeSpare()
				delete(m.targets, old)
			}
		}
		m.targets[at] = &target{place: at, peers: map[nodeID]*peer{}}
	}
	return m.targets[at]
}

// expect notes that the request waits for a peer from now on, or with nil for a new connection.
func (m *monitor) expect(r *request, p *peer) {
	a := r.attempt
	if a == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	a.isIdle = r.stream != nil
	if p == nil {
		p = m.targetLocked(r.endpoint, "").peer(nodeID{})
	} else if r.stream != nil {
		p = r.answeringPeer(p)
	}
	a.peer, a.term, a.since = p, p.term, now()
	// A batch can outlast Close, and must not start the goroutine again.
	if !p.target.hidesTerm && (a.isClosing || m.connections.closed.Err() == nil) {
		m.attempts[a] = struct{}{}
		m.startLocked()
	}
	if p.target.isSilent {
		notify(m.wake)
	}
}

// forget ends the wait. After it, the monitor no longer changes the attempt.
func (m *monitor) forget(a *attempt) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.attempts, a)
}

// identify returns the peer that has answered the check of a connection.
func (m *monitor) identify(conn connection, check *request, found *shardMap) *peer {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, shard := range found.Shards {
		m.shardNames[shard.Number] = shard.Name
	}
	address, _ := conn.address.Load().(string)
	t := m.targetLocked(conn.endpoint, address)
	t.onAnswer(nodeID{found.Shard, numberIn(check.header, "Holdfast-Node")})
	t.hidesTerm = check.header.Get("Holdfast-Term") == ""
	return t.peer(t.node)
}

// onAnswer takes account of the headers of an answer on a connection to this peer.
func (m *monitor) onAnswer(p *peer, r *request) {
	if p == nil || r.header.Get("Holdfast-Term") == "" {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	at := now()
	took := at - r.sentAt
	p.target.usualTime += (took - p.target.usualTime) / 8
	if p.roundTrip == 0 || took < p.roundTrip {
		p.roundTrip = took
	}
	if r.answeringShard(p) != p.node.shard {
		return // The headers are those of a node of that shard.
	}
	node := nodeID{p.node.shard, numberIn(r.header, "Holdfast-Node")}
	p.target.onAnswer(node)
	if leader := numberIn(r.header, "Holdfast-Leader"); leader != 0 {
		p.term, p.leads = numberIn(r.header, "Holdfast-Term"), leader == p.node.number
		p.target.peer(node).heardAt = at
	}
}

// onMessage takes account of a message on a stream.
func (m *monitor) onMessage(a *attempt) {
	m.mu.Lock()
	defer m.mu.Unlock()
	a.peer.heardAt = now()
}

// answeringPeer is not the connection's own peer if a load balancer chooses one for each request.
func (r *request) answeringPeer(p *peer) *peer {
	number := numberIn(r.header, "Holdfast-Node")
	if number == 0 || number == p.node.number || r.answeringShard(p) != p.node.shard {
		return p
	}
	other := p.target.peer(nodeID{p.node.shard, number})
	other.term, other.leads = p.term, numberIn(r.header, "Holdfast-Leader") == number
	return other
}

func (r *request) answeringShard(p *peer) string {
	if shard := r.header.Get("Holdfast-Shard"); shard != "" {
		return shard
	}
	return p.node.shard
}
