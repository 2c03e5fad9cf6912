package main

// Checks the order of tokens across names (I2), which a history that is partitioned by name hides.

import (
	"cmp"
	"fmt"
	"slices"
)

type grant struct {
	name string
	call
}

// checkTokens returns the first repeated token and the first falling token of each shard.
func checkTokens(grants []grant) []string {
	var problems []string
	for shard := range shardsMax {
		own := slices.DeleteFunc(slices.Clone(grants), func(g grant) bool { return g.shard != shard })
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
		if at > 0 && each.atMost[each.shard] < grants[at-1].atMost[each.shard] {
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
