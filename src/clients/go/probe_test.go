package holdfast

import (
	"encoding/json"
	"os"
	"testing"
	"time"
)

type probeCase struct {
	Name, Want            string
	Balanced, Unconnected bool
	Pings                 int
	RoundTripMs           int64 `json:"round_trip_ms"`
	Answers               []struct {
		AtMs       int64 `json:"at_ms"`
		AgeMs      int64 `json:"age_ms"`
		Node, Term int64
		Shard      string
		Unready    bool
		Silent     []int64
	}
}

func TestTheVerdictsOfAProbe(t *testing.T) {
	var file struct{ Cases []probeCase }
	text, _ := os.ReadFile("testdata/probe-cases.json")
	if err := json.Unmarshal(text, &file); err != nil || len(file.Cases) == 0 {
		t.Fatal("there are no cases:", err)
	}
	names := map[verdict]string{undecided: "undecided", stay: "stay", leave: "leave"}
	for _, c := range file.Cases {
		own := &peer{node: nodeID{mainShard, 1}, term: 5, leads: true}
		own.target = &target{isBalanced: c.Balanced, pings: c.Pings}
		own.roundTrip = fromMs(c.RoundTripMs)
		if c.Unconnected {
			own.node = nodeID{}
		}
		p, got := probe{peer: own, began: time.Second}, undecided
		for _, a := range c.Answers {
			from := &target{}
			if a.Node == 1 || c.Balanced {
				from = own.target
			}
			if a.Shard == "" {
				a.Shard = mainShard
			}
			if got != undecided {
				t.Error(c.Name, "was decided too early")
			}
			got = p.judge(from, status{
				askedAt: fromMs(a.AtMs), node: nodeID{a.Shard, a.Node}, term: a.Term,
				isReady: a.Term > 0 && !a.Unready, age: fromMs(a.AgeMs), silent: a.Silent,
			}, fromMs(a.AtMs))
		}
		if names[got] != c.Want {
			t.Error(c.Name, "has the verdict", names[got])
		}
	}
}
