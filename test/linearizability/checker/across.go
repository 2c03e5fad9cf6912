package main

// Checks what the search for one name cannot see: the order of tokens across names (I2), and that
// a request id has one result (I6).

import (
	"cmp"
	"fmt"
	"slices"
)

type grant struct {
	name string
	call
}

// checkRequests returns the first request whose answers contradict it, or each other.
func checkRequests(operations []operation) []string {
	results := []int{
		codeOK, codeLockBusy, codeWaitTimeout, codeCancelled, codeStaleLease, codeConflict,
	}
	kinds := []string{"acquire", "release", "force-release"}
	for _, o := range operations {
		isStored := o.ID != "" && slices.Contains(kinds, o.Kind)
		var first *answer
		for _, a := range o.Answers {
			if a.Code == codeOK && o.AboutToken != 0 && a.Token != 0 && a.Token != o.AboutToken {
				const text = "the %s of token %d was answered for token %d"
				return []string{fmt.Sprintf(text, o.Kind, o.AboutToken, a.Token)}
			}
			if !isStored || !slices.Contains(results, a.Code) {
				continue
			}
			first = cmp.Or(first, &a)
			if a.Code != first.Code || a.Token != first.Token || a.Deadline != first.Deadline {
				const text = "request %s had two results: %+v and %+v"
				return []string{fmt.Sprintf(text, o.ID, *first, a)}
			}
		}
	}
	return nil
}

// grantsOf also returns the grants to lost acquires, whose tokens only other replies showed.
func grantsOf(name string, calls []call) []grant {
	var grants []grant
	lostUs := int64(never)
	for _, each := range calls {
		if each.kind == granted && each.isUnknown {
			lostUs = min(lostUs, each.sentUs)
		} else if each.kind == granted {
			grants = append(grants, grant{name, each})
		}
	}
	for _, each := range calls {
		isKnown := slices.ContainsFunc(grants, func(g grant) bool { return g.token == each.token })
		if each.token != 0 && !each.isUnknown && !isKnown && lostUs != never {
			each.sentUs, each.isExact = lostUs, false
			grants = append(grants, grant{name, each})
		}
	}
	return grants
}

// checkTokens returns the first repeated token and the first falling token of each shard.
func checkTokens(grants []grant) []string {
	var problems []string
	for shard := range shardsMax {
		isForeign := func(g grant) bool { return g.shard != shard }
		own := slices.DeleteFunc(slices.Clone(grants), isForeign)
		slices.SortFunc(own, func(a, b grant) int { return cmp.Compare(a.token, b.token) })
		problems = slices.Concat(problems, findRepeated(own), findFalling(own))
	}
	return problems
}

// findRepeated takes grants in the order of their tokens.
func findRepeated(grants []grant) []string {
	for at := 1; at < len(grants); at++ {
		first, second := grants[at-1], grants[at]
		if first.token == second.token {
			const text = "token %d was granted twice, for %s and for %s"
			return []string{fmt.Sprintf(text, first.token, first.name, second.name)}
		}
	}
	return nil
}

// findFalling takes grants in the order of their tokens. None may have been answered before one
// with a lower token was sent, and none may have an earlier cluster time than such a one.
func findFalling(grants []grant) []string {
	var lastSent grant
	for at, each := range grants {
		lower := lastSent
		isFalling := at > 0 && each.answerUs < lastSent.sentUs
		hasExactLower := at > 0 && grants[at-1].isExact
		if hasExactLower && each.atMost[each.shard] < grants[at-1].atMost[each.shard] {
			lower, isFalling = grants[at-1], true
		}
		if isFalling {
			const text = "token %d for %s was granted after token %d for %s"
			return []string{fmt.Sprintf(text, lower.token, lower.name, each.token, each.name)}
		}
		if each.sentUs >= lastSent.sentUs {
			lastSent = each
		}
	}
	return nil
}
