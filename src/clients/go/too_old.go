// Recognizes a node of 0.4.0 or earlier, which names no term.
//
// A proxy may remove the header with the term, so the body of /readyz decides. Only a node's own
// answer there counts, because a proxy may hide that path too.

package holdfast

import (
	"context"
	"errors"
)

var errTooOld = errors.New("it runs Holdfast 0.4.0 or earlier; upgrade the nodes first")

// isTooOld judges the node that has answered a check on conn. It asks on another connection, so
// that a proxy which drops the request does not break that one.
func (c *connections) isTooOld(ctx context.Context, conn connection, check *request) bool {
	address, _ := conn.address.Load().(string)
	at := place{conn.endpoint, address}
	if check.header.Get("Holdfast-Term") != "" || c.monitor.hidesTerm(at) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	other := newConnection(at, c.nameOf(at.endpoint), conn.tls, probeTime)
	defer other.CloseIdleConnections()
	var found struct {
		LeaderID int64 `json:"leader_id"`
		Term     *int64
	}
	isAnswer, _ := askReady(ctx, &other, nil, &found)
	// A node that is starting names neither a leader nor a term.
	return isAnswer && found.LeaderID != 0 && found.Term == nil
}

func (m *monitor) hidesTerm(at place) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.targetLocked(at.endpoint, at.address).hidesTerm
}

// areTooOld is true if no endpoint can lead to a node that the client supports.
func (t *transport) areTooOld(seen faults) bool {
	for _, endpoint := range t.config.Endpoints {
		fault := seen[endpoint]
		if fault == nil || !errors.Is(fault, errTooOld) || t.nameOf(endpoint).hasUntried() {
			return false
		}
	}
	return true
}
