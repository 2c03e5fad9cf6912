package main

// Lets Porcupine search for an order of one lock's calls that the model accepts.

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

var model = (&porcupine.NondeterministicModel{
	Init: func() []any { return []any{lock{}} },
	Step: func(state, input, _ any) []any {
		var states []any
		for _, each := range state.(lock).apply(input.(step)) {
			states = append(states, each)
		}
		return states
	},
	Equal:             func(a, b any) bool { return a.(lock).equals(b.(lock)) },
	DescribeOperation: func(input, _ any) string { return input.(step).String() },
	DescribeState:     func(state any) string { return state.(lock).String() },
}).ToModel()

func (s step) String() string {
	text := string(s.kind)
	if s.isShared {
		text += " shared"
	}
	if s.token != 0 {
		text += fmt.Sprintf(" token %d", s.token)
	} else if s.kind == read || s.kind == busy {
		text += " no holder"
	}
	if s.isUnknown {
		return "perhaps " + text
	}
	text += fmt.Sprintf(" at %d in shard %d", s.atMost[s.shard], s.shard)
	if s.deadline != 0 {
		text += fmt.Sprintf(", until %d", s.deadline)
	}
	return text
}

func (l lock) String() string {
	holders := []string{fmt.Sprintf("time %v", l.now)}
	for _, h := range l.holders {
		text := fmt.Sprintf("token %d until %d…%d", h.token, h.earliest, h.latest)
		holders = append(holders, text)
	}
	return strings.Join(holders, ", ")
}

// finding is the result of the search for one lock.
type finding struct {
	result porcupine.CheckResult
	info   porcupine.LinearizationInfo
	// stuckAt is the first answered call that the longest order leaves out. The wrong reply may
	// be an earlier one.
	stuckAt string
}

func search(calls []call, timeout time.Duration) finding {
	var endUs int64
	for _, each := range calls {
		endUs = max(endUs, each.sentUs)
		if !each.isUnknown {
			endUs = max(endUs, each.answerUs)
		}
	}
	var clients []string
	operations := make([]porcupine.Operation, len(calls))
	for at, each := range calls {
		if !slices.Contains(clients, each.client) {
			clients = append(clients, each.client)
		}
		operations[at] = porcupine.Operation{
			ClientId: slices.Index(clients, each.client), Input: each.step,
			Call: each.sentUs, Return: min(each.answerUs, endUs+1),
		}
	}
	result, info := porcupine.CheckOperationsVerbose(model, operations, timeout)
	found := finding{result: result, info: info}
	if result == porcupine.Illegal {
		found.stuckAt = firstLeftOut(calls, info)
	}
	return found
}

func firstLeftOut(calls []call, info porcupine.LinearizationInfo) string {
	var longest []int
	for _, order := range slices.Concat(info.PartialLinearizations()...) {
		if len(order) > len(longest) {
			longest = order
		}
	}
	first := call{answerUs: never}
	for at, each := range calls {
		if each.answerUs < first.answerUs && !slices.Contains(longest, at) {
			first = each
		}
	}
	return fmt.Sprintf("%q of client %s, with sentUs %d", first.step, first.client, first.sentUs)
}
