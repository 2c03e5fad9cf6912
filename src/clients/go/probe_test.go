package holdfast

import (
	"testing"
	"time"
)

// A probe of node 1, which has led in term 5, begins at 1,000 ms.
func TestTheVerdictsOfAProbe(t *testing.T) {
	says := func(askedMs, node, term, ageMs int64) status {
		return status{
			askedAt: fromMs(askedMs), node: nodeID{mainShard, node}, term: term,
			isReady: term > 0 && ageMs >= 0, age: fromMs(ageMs),
		}
	}
	ofOtherShard := says(1100, 2, 9, 0)
	ofOtherShard.node.shard = "eu"
	inTouch := []status{says(1100, 2, 5, 0), says(1400, 2, 5, 0), says(1600, 2, 5, 0)}
	balanced := func(pings int) func(*peer) {
		return func(p *peer) { p.target.isBalanced, p.target.pings = true, pings }
	}
	for name, c := range map[string]struct {
		answers []status
		want    verdict
		change  func(*peer)
	}{
		"a higher term":             {[]status{says(1100, 2, 6, 0)}, leave, nil},
		"a term without a leader":   {[]status{says(1100, 2, 6, -1)}, undecided, nil},
		"the term of another shard": {[]status{ofOtherShard}, undecided, nil},
		"a lost route":              {inTouch, leave, nil},
		"an answer at the last":     {append(inTouch[:2:2], says(1000, 1, 5, 0)), stay, nil},
		"a stalled leader": {
			[]status{says(1400, 2, 5, 800), says(1900, 2, 5, 1300)}, undecided, nil,
		},
		"a pause of this process": {[]status{says(60_000, 2, 5, 0)}, undecided, nil},
		"older nodes": {
			[]status{says(1400, 2, 0, 0), says(9000, 2, 0, 0)}, undecided, nil,
		},
		"a proxy's page": {[]status{says(1000, 1, 0, 0)}, stay, nil},
		"a node that is cut off": {
			[]status{says(1000, 1, 5, -1), says(1010, 2, 5, 0), says(1210, 2, 5, 0)}, leave, nil,
		},
		"a node that hears of an election last": {
			[]status{says(1000, 1, 5, -1), says(1010, 2, 6, 0), says(1060, 1, 6, 0)}, stay, nil,
		},
		"a slow link": {
			inTouch, undecided, func(p *peer) { p.roundTrip = 70 * time.Millisecond },
		},
		"no connection yet": {
			inTouch[:1], leave, func(p *peer) { p.node = nodeID{} },
		},
		"a balancer that answers every ping": {inTouch[:1], stay, balanced(0)},
		"a balancer at which a ping hangs":   {inTouch, leave, balanced(1)},
		"a balancer after an election":       {[]status{says(1000, 2, 6, 0)}, leave, balanced(0)},
	} {
		own := &peer{target: &target{}, node: nodeID{mainShard, 1}, term: 5, leads: true}
		if c.change != nil {
			c.change(own)
		}
		p, got := probe{peer: own, began: time.Second}, undecided
		for _, s := range c.answers {
			from := &target{}
			if s.node.number == 1 || own.target.isBalanced {
				from = own.target
			}
			if got != undecided {
				t.Error(name, "was decided too early")
			}
			got = p.judge(from, s, s.askedAt)
		}
		if got != c.want {
			t.Error(name, "has the verdict", got)
		}
	}
}
