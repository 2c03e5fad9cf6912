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
	isDirect := from == peer.target
	if isDirect && s.term == 0 {
		return stay
	}
	if isDirect && (!from.isBalanced || s.node == peer.node) {
		if s.isReady {
			return stay
		}
		p.isUnready, p.askOthersAt = true, lesser(p.askOthersAt, at)
	}
	if !s.isReady || s.askedAt < p.began {
		return undecided
	}
	// A peer that answers is about to hear of an election too.
	if !p.isUnready && peer.node.number != 0 {
		isOwnShard := s.node.shard == peer.node.shard
		isElected := isOwnShard && s.term > peer.term
		switch {
		case isDirect && isOwnShard && indexOf(s.silent, peer.node.number) >= 0:
			return leave // A load balancer may never choose the peer for a ping.
		case isDirect && from.pings == 0 && !(isElected && peer.leads):
			return stay // It has chosen another node, which proves nothing.
		case isElected:
			return leave
		}
	}
	return p.judgeDelay(s, at)
}

// judgeDelay takes the answer of another node that follows the same leader.
func (p *probe) judgeDelay(s status, at instant) verdict {
	took := at - s.askedAt // Where the other node is slow to answer, this one may be too.
	slack := greater(p.peer.slack(), 2*took)
	switch {
	case s.askedAt-s.age < greater(p.began, p.confirmedAt):
		return undecided // The leader may be silent for everyone.
	case p.peer.node.number == 0 && took <= s.askedAt-p.began:
		return leave // The request has not been sent, so nothing is lost.
	case p.confirmedAt > 0 && s.askedAt >= p.confirmedAt+lastChanceTime+slack:
		return leave
	case p.confirmedAt == 0 && (p.isUnready || s.askedAt >= p.began+unansweredTime):
		p.confirmedAt, p.pingAt = at, at+lastChanceTime/4
	}
	return undecided
}
