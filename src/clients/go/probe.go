// Decides from the answers to pings whether to leave a node. It does no I/O and reads no clock.
//
// Invariant: time alone never makes the client leave. Each step needs an answer to a ping that was
// sent after the step before, so neither a busy leader nor a pause of this process raises an alarm.

package holdfast

import "time"

const (
	// Without a higher term, pings must go unanswered for this long.
	unansweredTime = 400 * time.Millisecond
	// Once the leader was heard through another node, the silent one gets this much longer.
	lastChanceTime = 200 * time.Millisecond
	slackMax       = time.Second
)

type verdict int

const (
	undecided verdict = iota
	stay
	leave
)

// probe is the inquiry about one peer whose answer is late.
type probe struct {
	peer        *peer
	began       instant
	pingAt      instant // The peer is next pinged at this time.
	askOthersAt instant
	isUnready   bool    // The peer has answered that it cannot serve.
	confirmedAt instant // Another node was found in touch with the leader at this time, if > 0.
}

// slack is the time of a ping on a new TLS connection. A first answer may have been slow by chance.
func (p *peer) slack() time.Duration { return lesser(3*p.roundTrip, slackMax) }

// judge takes the answer to a ping of any target, which has arrived at the given time.
func (p *probe) judge(from *target, s status, at instant) verdict {
	peer := p.peer
	isDirect, isConnected := from == peer.target, peer.node.number != 0
	isElected := s.node.shard == peer.node.shard && s.term > peer.term
	// Where the other node is slow to answer, this one may be too.
	slack := greater(peer.slack(), 2*(at-s.askedAt))
	switch {
	case isDirect && s.term == 0:
		return stay
	case isDirect && (!from.isBalanced || s.node == peer.node):
		if s.isReady {
			return stay
		}
		p.isUnready, p.askOthersAt = true, lesser(p.askOthersAt, at)
		return undecided
	case !s.isReady || s.askedAt < p.began:
		return undecided
	case isDirect && isConnected && from.pings == 0 && !p.isUnready && !(isElected && peer.leads):
		return stay // A load balancer has chosen another node, which says nothing about this one.
	case isElected && isConnected && !p.isUnready:
		return leave // A peer that answers would be about to hear of the election too.
	case s.askedAt-s.age < greater(p.began, p.confirmedAt):
		return undecided // The leader may be silent for everyone.
	case !isConnected && at-s.askedAt <= s.askedAt-p.began:
		return leave // The request has not been sent, so nothing is lost.
	case p.confirmedAt > 0 && s.askedAt >= p.confirmedAt+lastChanceTime+slack:
		return leave
	case p.confirmedAt == 0 && (p.isUnready || s.askedAt >= p.began+unansweredTime):
		p.confirmedAt, p.pingAt = at, at+lastChanceTime/4
	}
	return undecided
}
