package main

// Turns the replies of a history into the steps of the model. The recorder's clock only says which
// request came before which.

import (
	"cmp"
	"slices"
)

// call is a step with the interval in which it took effect.
type call struct {
	step
	client           string
	sentUs, answerUs int64
}

// callsByName partitions the history. A session's calls count for each name that it acquired.
func callsByName(operations []operation) map[string][]call {
	addCancelledGrants(operations)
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
	// The first answer ends the interval of a call.
	slices.SortStableFunc(o.Answers, func(a, b answer) int { return cmp.Compare(a.AtUs, b.AtUs) })
	isDecided := false
	for _, a := range o.Answers {
		steps := stepsOf(o, a)
		hasLeft := a.Code == codeWaitTimeout || a.Code == codeCancelled
		isDecided = isDecided || len(steps) > 0 || hasLeft
		for _, s := range steps {
			s.session, s.shard, s.atMost = o.Session, a.Shard, bounds.atMost(a.AtUs)
			s.atLeast = bounds.atLeast(o.SentUs)
			s.atMost[a.Shard] = a.ClusterTime
			// A repeated release or close may be answered with the time of the repetition.
			s.isExact = !a.IsReplay || (o.Kind != "release" && o.Kind != "close")
			// A request id has one effect, which checkRequests verifies.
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

// addCancelledGrants gives an abandoned acquire the grant that its cancel reported. Without a
// session, that grant was made one TTL before its deadline.
func addCancelledGrants(operations []operation) {
	shown := map[string]answer{}
	for _, o := range operations {
		for _, a := range o.Answers {
			if o.Kind == "cancel" && a.Code == codeOK && a.Token != 0 {
				shown[o.Target] = a
			}
		}
	}
	for at, o := range operations {
		a, isShown := shown[o.ID]
		if isShown && o.Session == "" {
			a.ClusterTime = a.Deadline - o.TTLMs
			operations[at].Answers = append(o.Answers, a)
		}
	}
}
