package main

// Bounds each shard's time at a moment of the run, from the replies about all names. A reply that
// arrived before the moment has no later time than its shard had then. The reply to a request that
// was sent after the moment has no earlier one.

import (
	"cmp"
	"slices"
)

// mark has the bounds that hold from or until a moment of the recorder's clock.
type mark struct {
	atUs  int64
	times clocks
}

type timeBounds struct {
	// Both are in the order of their moments.
	lower, upper []mark
}

func byMoment(a, b mark) int { return cmp.Compare(a.atUs, b.atUs) }

func newTimeBounds(operations []operation) timeBounds {
	b := timeBounds{lower: []mark{{atUs: -1}}, upper: []mark{{never, clocks{never, never}}}}
	for _, o := range operations {
		for _, a := range o.Answers {
			lower, upper := mark{atUs: a.AtUs}, mark{o.SentUs, clocks{never, never}}
			lower.times[a.Shard], upper.times[a.Shard] = a.ClusterTime, a.ClusterTime
			b.lower, b.upper = append(b.lower, lower), append(b.upper, upper)
		}
	}
	slices.SortFunc(b.lower, byMoment)
	slices.SortFunc(b.upper, byMoment)
	for shard := range shardsMax {
		for at := 1; at < len(b.lower); at++ {
			b.lower[at].times[shard] = max(b.lower[at].times[shard], b.lower[at-1].times[shard])
		}
		for at := len(b.upper) - 2; at >= 0; at-- {
			b.upper[at].times[shard] = min(b.upper[at].times[shard], b.upper[at+1].times[shard])
		}
	}
	return b
}

func (b timeBounds) atLeast(momentUs int64) clocks {
	notBefore, _ := slices.BinarySearchFunc(b.lower, mark{atUs: momentUs}, byMoment)
	return b.lower[notBefore-1].times
}

func (b timeBounds) atMost(momentUs int64) clocks {
	after, _ := slices.BinarySearchFunc(b.upper, mark{atUs: momentUs + 1}, byMoment)
	return b.upper[after].times
}
