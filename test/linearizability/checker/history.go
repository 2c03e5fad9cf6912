package main

// Reads the history of a chaos run (test/sim/history.ts), and turns its replies into the steps of
// the model. The recorder's clock only says which request came before which.

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"sort"
)

// The codes of docs/reference/errors.md.
const (
	codeOK          = 0
	codeLockBusy    = 10
	codeWaitTimeout = 11
	codeCancelled   = 12
	codeStaleLease  = 17
	codeConflict    = 20
)

type answer struct {
	AtUs, ClusterTime, Token, Deadline int64
	Code, Shard                        int
	IsReplay                           bool
}

// operation is one request id, however often it was sent.
type operation struct {
	Client, ID, Kind, Lock, Session string
	SentUs, TTLMs, AboutToken       int64
	IsShared                        bool
	Unanswered                      int
	Answers                         []answer
}

// call is a step with the interval in which it took effect.
type call struct {
	step
	client           string
	sentUs, answerUs int64
}

func readOperations(input io.Reader) ([]operation, error) {
	var operations []operation
	for decoder := json.NewDecoder(input); ; {
		var line struct{ Operation *operation }
		err := decoder.Decode(&line)
		if err == io.EOF {
			return operations, nil
		}
		if err != nil {
			return nil, fmt.Errorf("after %d operations: %w", len(operations), err)
		}
		if line.Operation == nil {
			continue
		}
		for _, each := range line.Operation.Answers {
			if each.Shard < 0 || each.Shard >= shardsMax {
				return nil, fmt.Errorf("%s was answered by shard %d", line.Operation.ID, each.Shard)
			}
		}
		operations = append(operations, *line.Operation)
	}
}

// callsByName partitions the history. A session's calls count for each name that it acquired.
func callsByName(operations []operation) map[string][]call {
	bounds := newTimeBounds(operations)
	namesOf := map[string][]string{}
	for _, each := range operations {
		isNew := !slices.Contains(namesOf[each.Session], each.Lock)
		if each.Kind == "acquire" && each.Session != "" && isNew {
			namesOf[each.Session] = append(namesOf[each.Session], each.Lock)
		}
	}
	byName := map[string][]call{}
	for _, each := range operations {
		names := []string{each.Lock}
		if each.Lock == "" {
			names = namesOf[each.Session]
		}
		calls := callsOf(each, bounds)
		for _, name := range names {
			byName[name] = append(byName[name], calls...)
		}
	}
	return byName
}

func callsOf(o operation, bounds timeBounds) []call {
	isRenewal := o.Kind == "renew" || o.Kind == "session-renew"
	var calls []call
	isDecided := false
	for _, a := range o.Answers {
		steps := stepsOf(o, a)
		isDecided = isDecided || len(steps) > 0 || a.Code == codeWaitTimeout || a.Code == codeCancelled
		for _, s := range steps {
			s.session, s.shard, s.atMost = o.Session, a.Shard, bounds.at(a.AtUs)
			s.atMost[a.Shard] = a.ClusterTime
			// A repeated release or close may be answered with the time of the repetition.
			s.isExact = !a.IsReplay || (o.Kind != "release" && o.Kind != "close")
			// A request id has one effect (I6), so only an answer that differs is another step.
			isRepeat := slices.ContainsFunc(calls, func(c call) bool {
				return c.kind == s.kind && c.token == s.token && c.shard == s.shard
			})
			if isRenewal || o.ID == "" || !isRepeat {
				calls = append(calls, call{s, o.Client, o.SentUs, a.AtUs})
			}
		}
	}
	// Renewals have no request id, so each lost one may have had an effect of its own.
	unknowns := o.Unanswered
	if !isRenewal {
		unknowns = min(unknowns, 1)
	}
	s, hasEffect := unknownStepOf(o)
	if hasEffect && (isRenewal || !isDecided) {
		calls = append(calls, slices.Repeat([]call{{s, o.Client, o.SentUs, never}}, unknowns)...)
	}
	return calls
}

// stepsOf returns what one reply says about the lock. Most refusals say nothing.
func stepsOf(o operation, a answer) []step {
	shown := func(k kind) step { return step{kind: k, token: a.Token, deadline: a.Deadline} }
	meant := func(k kind) step { return step{kind: k, token: o.AboutToken, deadline: a.Deadline} }
	isOK := a.Code == codeOK
	switch {
	case o.Kind == "acquire" && isOK:
		grant := shown(granted)
		grant.ttl, grant.isShared = o.TTLMs, o.IsShared
		return []step{grant}
	case o.Kind == "acquire" && a.Code == codeLockBusy:
		return []step{shown(busy)}
	case o.Kind == "get" && isOK:
		return []step{shown(read)}
	case o.Kind == "renew" && isOK:
		return []step{meant(renewed)}
	case o.Kind == "force-release" && isOK && o.AboutToken == 0:
		return []step{shown(cleared)}
	case (o.Kind == "release" || o.Kind == "force-release") && isOK:
		return []step{meant(ended)}
	case (o.Kind == "release" || o.Kind == "renew") && a.Code == codeStaleLease:
		return []step{meant(stale)}
	case o.Kind == "force-release" && a.Code == codeConflict && o.AboutToken != 0:
		return []step{shown(read), meant(stale)}
	case o.Kind == "force-release" && a.Code == codeConflict:
		return []step{shown(read)}
	case o.Kind == "session-renew" && isOK:
		return []step{shown(sessionRenewed)}
	case o.Kind == "close" && isOK:
		return []step{shown(sessionClosed)}
	}
	return nil
}

// unknownStepOf returns the effect that the operation may have had without a reply.
func unknownStepOf(o operation) (step, bool) {
	effect, hasEffect := map[string]kind{
		"acquire": granted, "renew": renewed, "release": ended, "force-release": ended,
		"session-renew": sessionRenewed, "close": sessionClosed,
	}[o.Kind]
	if o.Kind == "force-release" && o.AboutToken == 0 {
		effect = cleared
	}
	return step{
		kind: effect, isUnknown: true, token: o.AboutToken, ttl: o.TTLMs, isShared: o.IsShared,
		session: o.Session, atMost: clocks{never, never},
	}, hasEffect
}

// timeBounds relates the clocks of different shards. If a request was sent after some moment, its
// reply has a time at least as late as its shard had at that moment.
type timeBounds struct {
	sentUs []int64
	// least[i] has the earliest times in the replies to the requests from i on.
	least []clocks
}

func newTimeBounds(operations []operation) timeBounds {
	sorted := slices.Clone(operations)
	sort.SliceStable(sorted, func(i, j int) bool { return sorted[i].SentUs < sorted[j].SentUs })
	bounds := timeBounds{make([]int64, len(sorted)), make([]clocks, len(sorted)+1)}
	least := clocks{never, never}
	bounds.least[len(sorted)] = least
	for at, each := range slices.Backward(sorted) {
		for _, a := range each.Answers {
			least[a.Shard] = min(least[a.Shard], a.ClusterTime)
		}
		bounds.sentUs[at], bounds.least[at] = each.SentUs, least
	}
	return bounds
}

// at returns an upper bound of each shard's time at a moment of the recorder's clock.
func (b timeBounds) at(momentUs int64) clocks {
	later, _ := slices.BinarySearch(b.sentUs, momentUs+1)
	return b.least[later]
}
