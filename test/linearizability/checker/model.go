package main

// The model of one lock, written from docs/reference/semantics.md.
//
// Time is the cluster time of the replies, and each shard has its own. A lease is live while that
// time is below its deadline, so a holder that never calls again still keeps others out until then.
//
// The model does not always know a deadline. Suppose that a lease with a TTL of 1,000 ms has the
// deadline 5,000, and that a renewal gets no reply. The renewal may have been applied at any time
// before 5,000, or never. So the lease is certainly live until 5,000, and certainly dead from 6,000
// on. In between, the next reply that shows the lock decides.

import (
	"math"
	"slices"
)

const (
	shardsMax = 2
	never     = math.MaxInt64 / 2
)

// clocks has a cluster time for each shard.
type clocks [shardsMax]int64

type lease struct {
	// token is 0 while no reply has shown it. It is then known to be above floor.
	token, floor int64
	isShared     bool
	shard        int
	session      string
	ttl          int64
	// earliest ≤ deadline ≤ latest.
	earliest, latest int64
}

type lock struct {
	// holders are in the order of their grants. Some may have expired.
	holders   []lease
	lastToken int64
	// now is a lower bound of each shard's time.
	now clocks
}

type kind string

const (
	// granted: an acquire got token, until deadline.
	granted kind = "granted"
	// renewed: the lease with token is live, until deadline.
	renewed kind = "renewed"
	// ended: the lease with token was live, and was released or forced.
	ended kind = "ended"
	// stale: the lease with token is not live.
	stale kind = "stale"
	// read: the oldest holder has token and deadline. With token 0, the lock has no holder.
	read kind = "read"
	// busy is a read by an acquire that was refused, which takes a holder.
	busy kind = "busy"
	// cleared is a read by a forced release that then ended every lease.
	cleared kind = "cleared"
	// sessionRenewed: the session was renewed, and lasts until deadline.
	sessionRenewed kind = "session renewed"
	sessionClosed  kind = "session closed"
)

// step is what one reply says about the lock.
type step struct {
	kind kind
	// isUnknown marks a request without a reply. It took effect at some time, or never.
	isUnknown            bool
	token, deadline, ttl int64
	isShared             bool
	session              string
	shard                int
	// These bound each shard's time when the step took effect.
	atLeast, atMost clocks
	// isExact says that the time of the step's own shard was exactly its upper bound.
	isExact bool
}

// apply returns every state that the lock can have after the step; none if it is impossible.
func (l lock) apply(s step) []lock {
	l.holders = slices.Clone(l.holders)
	if s.isUnknown {
		return l.applyUnknown(s)
	}
	for shard := range shardsMax {
		l.now[shard] = max(l.now[shard], s.atLeast[shard])
		if s.atMost[shard] < l.now[shard] {
			return nil // Timestamps never decrease.
		}
	}
	if s.isExact {
		l.now[s.shard] = s.atMost[s.shard]
	}
	l.remove(func(h lease) bool { return l.now[h.shard] >= h.latest })
	at := slices.IndexFunc(l.holders, func(h lease) bool { return h.token == s.token })
	switch s.kind {
	case granted:
		isPromised := isDeadlineRight(s, s.ttl, s.session)
		return only(isPromised && s.token > l.lastToken && l.grant(s, s.deadline, s.deadline), &l)
	case renewed:
		return only(at >= 0 && l.renew(&l.holders[at], s), &l)
	case ended:
		l.remove(func(h lease) bool { return h.token == s.token })
		return only(at >= 0, &l)
	case stale:
		return only(l.expire(s, func(h lease) bool { return h.token == s.token }), &l)
	case sessionRenewed:
		l.renewSession(s)
		return []lock{l}
	case sessionClosed:
		l.remove(func(h lease) bool { return h.session == s.session })
		return []lock{l}
	default:
		return l.observe(s)
	}
}

// applyUnknown returns the states with and without the effect of a request that had no reply.
func (l lock) applyUnknown(s step) []lock {
	states := []lock{l}
	isMeant := func(h lease) bool {
		if s.kind == sessionRenewed || s.kind == sessionClosed {
			return h.session == s.session
		}
		return s.kind == cleared || h.token == s.token
	}
	switch s.kind {
	case granted:
		for s.shard = range shardsMax {
			next := l.clone()
			next.grant(s, 0, never)
			states = append(states, next)
		}
	case renewed, sessionRenewed:
		// A renewal takes a live lease, so it adds less than one TTL.
		for at, h := range l.holders {
			if isMeant(h) {
				l.holders[at].latest = min(never, h.latest+h.ttl)
			}
		}
	default:
		next := l.clone()
		next.remove(isMeant)
		states = append(states, next)
	}
	return states
}

// grant adds a holder, if every lease that excludes it can have expired (I1, I13).
func (l *lock) grant(s step, earliest, latest int64) bool {
	excludes := func(h lease) bool { return !h.isShared || !s.isShared || h.shard != s.shard }
	if !l.expire(s, excludes) {
		return false
	}
	l.holders = append(l.holders, lease{
		token: s.token, floor: l.lastToken, isShared: s.isShared, shard: s.shard,
		session: s.session, ttl: s.ttl, earliest: earliest, latest: latest,
	})
	l.lastToken = max(l.lastToken, s.token)
	return true
}

// expire removes leases, if the time can have reached all their deadlines (I8).
func (l *lock) expire(s step, isGone func(lease) bool) bool {
	for _, h := range l.holders {
		if !isGone(h) {
			continue
		}
		if s.atMost[h.shard] < h.earliest {
			return false
		}
		l.now[h.shard] = max(l.now[h.shard], h.earliest)
	}
	l.remove(isGone)
	return true
}

// renew applies an answered renewal. A deadline never moves back.
func (l *lock) renew(h *lease, s step) bool {
	isLegal := h.shard == s.shard && s.deadline >= h.earliest
	h.earliest, h.latest = s.deadline, s.deadline
	return isLegal && isDeadlineRight(s, h.ttl, h.session)
}

// renewSession extends the session's live leases. It does not bring back one that has expired.
func (l *lock) renewSession(s step) {
	now := l.now[s.shard]
	for at, h := range l.holders {
		if h.session != s.session {
			continue
		}
		deadline := min(now+h.ttl, s.deadline)
		l.holders[at].latest = max(h.latest, deadline)
		if now < h.earliest {
			l.holders[at].earliest = max(h.earliest, deadline)
		}
	}
}

// observe applies a reply that shows the oldest holder. All older leases must have expired.
func (l lock) observe(s step) []lock {
	if s.token == 0 {
		return only(s.kind == read && l.expire(s, func(lease) bool { return true }), &l)
	}
	var states []lock
	for at, h := range l.holders {
		now := l.now[s.shard]
		isInRange := max(h.earliest, now+1) <= s.deadline && s.deadline <= min(h.latest, now+h.ttl)
		if !l.canHaveToken(at, s.token) || h.shard != s.shard || !isInRange {
			continue
		}
		next, younger := l.clone(), slices.Clone(l.holders[at:])
		next.holders = next.holders[:at]
		if !next.expire(s, func(lease) bool { return true }) {
			break
		}
		younger[0].token, younger[0].earliest, younger[0].latest = s.token, s.deadline, s.deadline
		next.lastToken = max(next.lastToken, s.token)
		if s.kind != cleared {
			next.holders = younger
		}
		states = append(states, next)
	}
	return states
}

// canHaveToken is also true for an unanswered grant, if tokens then rise in the order of grants.
func (l lock) canHaveToken(at int, token int64) bool {
	if l.holders[at].token != 0 {
		return l.holders[at].token == token
	}
	isBelow := func(h lease) bool { return h.token != 0 && h.token <= token }
	return token > l.holders[at].floor && !slices.ContainsFunc(l.holders[at:], isBelow)
}

// isDeadlineRight checks that a deadline is one TTL ahead. A session may cut it short.
func isDeadlineRight(s step, ttl int64, session string) bool {
	now := s.atMost[s.shard]
	return s.deadline == now+ttl || (session != "" && now < s.deadline && s.deadline < now+ttl)
}

func (l *lock) remove(isGone func(lease) bool) {
	l.holders = slices.DeleteFunc(l.holders, isGone)
}

func (l lock) clone() lock {
	l.holders = slices.Clone(l.holders)
	return l
}

func (l lock) equals(other lock) bool {
	isSame := l.lastToken == other.lastToken && l.now == other.now
	return isSame && slices.Equal(l.holders, other.holders)
}

// only takes a pointer, because computing isLegal may change the lock.
func only(isLegal bool, l *lock) []lock {
	if !isLegal {
		return nil
	}
	return []lock{*l}
}
