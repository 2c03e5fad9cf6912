// What the failed attempts of a call add up to.

package holdfast

import (
	"context"
	"errors"
	"sort"
	"strings"
)

func kindOf(fault *Error, a *attempt) failureKind {
	switch {
	case fault.Code == "WRONG_SHARD" && len(fault.refusal.Addresses) > 0:
		return wrongShard
	case isPaced(fault):
		return paced
	case a.hasStrayed:
		return strayed
	case a.movesTo != "":
		return cutShort
	}
	return failed
}

// faults has the last failure of each endpoint.
type faults map[string]*Error

// refusal returns the error if all nodes that answered refuse the credentials or fail at TLS.
func (f faults) refusal() (found *Error) {
	for _, fault := range f {
		if fault.Is(ErrUnauthenticated) || errors.Is(fault, ErrTLS) {
			found = fault
		} else if fault.refusal.Code != "" {
			return nil
		}
	}
	return found
}

// isHopeless is true if the credentials are refused. A node that took the request without answering
// may still accept them.
func (f faults) isHopeless(r *request) bool {
	for _, fault := range f {
		if r.isInDoubt && !fault.Is(ErrUnauthenticated) && !errors.Is(fault, ErrTLS) {
			return false
		}
	}
	return f.refusal() != nil
}

func (f faults) refusals(r *request) refusals {
	if f.isHopeless(r) {
		return refusedByAll
	} else if fault := f.refusal(); fault != nil && fault.Is(ErrUnauthenticated) {
		return refusedBySome
	}
	return notRefused
}

func (f faults) failure(ctx context.Context, r *request, hasToken bool) error {
	if len(f) == 0 && ctx.Err() != nil {
		return ctx.Err()
	}
	e := Error{Code: "NO_QUORUM"}
	var reasons []string
	for endpoint, fault := range f {
		reasons = append(reasons, "; "+endpoint+": "+fault.Message)
		if fault.refusal.Code != "" && fault.isTemporary() {
			e = *fault
		}
	}
	if refusal := f.refusal(); refusal != nil {
		e = *refusal
	}
	sort.Strings(reasons)
	if len(f) == 0 {
		reasons = []string{"; it timed out behind this client's other requests"}
	}
	if e.Is(ErrUnauthenticated) {
		reason := "; no token is configured"
		if hasToken {
			reason = "; the token was refused"
		}
		reasons = append(reasons, reason)
	}
	e.Message, e.Outcome = "no node served the request"+strings.Join(reasons, ""), "none"
	if ctx.Err() != nil {
		e.Message, e.wrapped = ctx.Err().Error()+": "+e.Message, ctx.Err()
	}
	if r.isInDoubt {
		e.Outcome = "unknown"
		if e.Is(ErrUnavailable) {
			e.Code = "UNKNOWN_OUTCOME"
		}
	}
	return &e
}
