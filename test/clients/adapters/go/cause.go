//go:build go1.20

package main

import (
	"context"

	"holdfast"
)

// The cause is the error of another call, as errgroup would give it. It is not this call's answer.
func init() {
	withAbort = func(parent context.Context) (context.Context, context.CancelFunc) {
		ctx, cancel := context.WithCancelCause(parent)
		sibling := &holdfast.Error{Code: "WAIT_TIMEOUT", Message: "another call", Outcome: "none"}
		return ctx, func() { cancel(sibling) }
	}
}
