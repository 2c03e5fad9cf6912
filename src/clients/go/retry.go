// Decides what a call does after an attempt has failed. It does no I/O and reads no clock.
//
// Invariant: the rule ends a call only at the end of a round, which has as many attempts as there
// are endpoints. Otherwise only the call's deadline or its context does.

package holdfast

import "time"

type failureKind int

const (
	wrongShard failureKind = iota
	paced
	cutShort // Another node is ready.
	strayed  // It was cut short without a ping.
	failed
)

type move int

const (
	toShard move = iota
	toSame
	toReady
	toNext
	toNextForAll // Other calls leave the endpoint too.
)

type step int

const (
	atOnce       step = iota
	afterPause        // The pause lasts as long as the node has asked.
	afterBackoff      // A backoff adds to that, and grows with the rounds.
	never
)

type refusals int

const (
	notRefused refusals = iota
	refusedBySome
	refusedByAll
)

// outlook is what the failures of a call have shown so far.
type outlook struct {
	now         instant
	endpoints   int
	hasUntried  bool // The endpoint's name has an address that was not tried.
	areTooOld   bool
	credentials refusals
	grace       time.Duration // A refused credential may be replaced within this time.
}

type retry struct {
	timeout       time.Duration
	patience      time.Duration // A node has this long to answer.
	clientTimeout time.Duration
	once          bool
	cuts, rounds  int
	attempts      int
	refusedUntil  instant // Refused credentials end the call from then on. It starts as forever.
	hurries       bool
}

// move chooses the endpoint of the next attempt.
func (r *retry) move(failure failureKind, readyHasFailed bool) move {
	r.hurries = false
	switch failure {
	case wrongShard:
		return toShard
	case paced:
		return toSame // Every node would say the same.
	case failed:
		return toNextForAll
	}
	r.cuts++
	r.hurries = r.cuts == 1 || failure == strayed
	// A node that is ready may still refuse this call, so the others must get their turn.
	if readyHasFailed && r.cuts%2 == 0 {
		return toNext
	}
	return toReady
}

// onSilence doubles the patience after an attempt has timed out, if a short context had cut it
// below the usual time. The cluster may only be slow.
func (r *retry) onSilence(usual time.Duration) {
	if r.patience < lesser(usual, r.timeout/3) {
		r.patience = lesser(usual, 2*r.patience)
	}
}

// step says when the attempt that move has placed is made.
func (r *retry) step(o outlook) step {
	if r.hurries {
		return atOnce // Neither pause nor give up before the ready node was tried.
	}
	r.attempts++
	if r.attempts%o.endpoints != 0 {
		return afterPause
	}
	r.rounds = r.attempts / o.endpoints
	switch o.credentials {
	case notRefused:
		r.refusedUntil = forever
	case refusedBySome: // The other nodes may never answer.
		r.refusedUntil = lesser(r.refusedUntil, o.now+r.clientTimeout)
	case refusedByAll:
		r.refusedUntil = lesser(r.refusedUntil, o.now+o.grace)
	}
	if r.once || o.areTooOld || o.now >= r.refusedUntil {
		return never
	} else if !o.hasUntried {
		r.patience = lesser(2*r.patience, r.timeout)
	}
	return afterBackoff
}
