// Warns of an outage that lasts, and tells it from a cluster that was replaced.

package holdfast

import (
	"context"
	"errors"
	"strings"
)

// These words tell apart the failures that have no code from a node.
var faultKinds = []string{"cluster", "rejoined", "DNS", "TLS", "refused", "in time"}

func (e *Error) kind() string {
	if e.refusal.Code != "" {
		return e.refusal.Code
	}
	for _, word := range faultKinds {
		if strings.Contains(e.Message, word) {
			return word
		}
	}
	return "other"
}

// warnOfOutage reports the present cause of a failure that began at since, unless it is brief.
func (t *transport) warnOfOutage(shard string, since instant, seen faults, cause error) {
	if now()-since < t.config.Timeout/2 {
		return
	} else if shard == eventStream || shard == anyShard {
		shard = mainShard
	}
	var kinds []string
	for _, fault := range seen {
		kinds = append(kinds, fault.kind())
	}
	message := "the cluster is unavailable, and the client goes on trying"
	if isPaced(cause) {
		message = "the cluster slows this client, which goes on trying"
	}
	t.log.warnRarely("shard "+shard, kinds, message, "shard", shard, "error", cause)
}

func (t *transport) areForeign(seen faults) bool {
	for _, endpoint := range t.config.Endpoints {
		if seen[endpoint] == nil || !errors.Is(seen[endpoint], errOtherCluster) {
			return false
		}
	}
	return true
}

// noteFault takes account of the request's newest failure. It returns true once the request has
// had only other clusters to turn to for the timeout.
func (t *transport) noteFault(r *request, seen faults) (endsWait bool) {
	if !t.areForeign(seen) {
		isGiven := indexOf(t.config.Endpoints, r.endpoint) >= 0
		if isGiven && !errors.Is(seen[r.endpoint], errOtherCluster) {
			t.foreignSince.Store(0)
		}
		return false
	}
	since := t.foreignSince.Load()
	if since <= t.answeredAt.Load() {
		since = int64(now())
		t.foreignSince.Store(since)
	}
	return now() >= greater(r.began, instant(since))+t.config.Timeout
}

// failure returns the error of a call that has given up.
func (t *transport) failure(ctx context.Context, r *request, seen faults) error {
	if r.isCheck && t.areTooOld(seen) {
		refused := seen.failure(ctx, r, false)
		refused.(*Error).Code = "UNSUPPORTED_VERSION"
		return refused
	}
	// A load balancer may lead to our nodes and to others in turn.
	since := t.foreignSince.Load()
	isGone := since > t.answeredAt.Load() && now()-instant(since) >= t.config.Timeout/2
	if r.once || !isGone || !t.areForeign(seen) {
		return seen.failure(ctx, r, t.config.hasToken())
	}
	replaced := refusal{
		Code: "BAD_REQUEST", Field: "endpoints", Outcome: "none",
		Message: "another cluster answers at " + strings.Join(t.config.Endpoints, ", ") +
			"; if the cluster was replaced or restored, create a new client",
	}
	if r.isInDoubt {
		replaced.Outcome = "unknown"
	}
	return replaced.toError().wrapping(ctx.Err())
}

func isReplaced(err error) bool { return refusalOf(err).Field == "endpoints" }

// isInvalid says whether the request itself is bad. The cluster may return after a replacement.
func isInvalid(err error) bool { return errors.Is(err, ErrBadRequest) && !isReplaced(err) }
