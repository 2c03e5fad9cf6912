// Asks a node for /readyz, which it answers by itself. A ping carries no token.

package holdfast

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"time"
)

const pingBytesMax = 4096

var pingTime = attemptTime

// status is the answer to a ping. Its term is 0 from a proxy or another cluster.
type status struct {
	askedAt        instant
	node           nodeID
	term           int64
	isReady, leads bool
	age            time.Duration // The node was level with the leader this long ago.
	silent         []int64       // These followers have just stopped answering the node.
}

type readiness struct {
	Ready       bool
	Node, Term  int64
	LeaderID    int64   `json:"leader_id"`
	AgeMs       int64   `json:"age_ms"`
	ShardNumber int     `json:"shard_number"`
	Silent      []int64 `json:"silent_followers"`
}

// pingLocked starts a ping, whose answer goes to all probes and routes.
func (m *monitor) pingLocked(t *target) {
	c, ctx, conn, askedAt := m.connections, m.running, t.spare, now()
	t.spare, t.pingedAt, t.pings, m.pings = nil, askedAt, t.pings+1, m.pings+1
	if conn == nil {
		made := newConnection(t.place, c.nameOf(t.endpoint), c.credentials.tls.last(), pingTime)
		conn = &made
	}
	limited, cancel := context.WithTimeout(ctx, pingTime)
	go func() {
		defer cancel()
		found, err := ping(limited, conn, c.knownIDs())
		m.mu.Lock()
		defer m.mu.Unlock()
		t.pings, m.pings, t.isSilent = t.pings-1, m.pings-1, err != nil
		if err != nil || ctx.Err() != nil {
			conn.CloseIdleConnections()
			return
		}
		t.closeSpare()
		t.spare = conn
		m.onStatusLocked(t, status{
			askedAt: askedAt, node: nodeID{m.shardNames[found.ShardNumber], found.Node},
			term: found.Term, age: fromMs(found.AgeMs), silent: found.Silent,
			isReady: found.Ready && found.Term > 0, leads: found.Node == found.LeaderID,
		})
	}()
}

func ping(ctx context.Context, conn *connection, clusters []string) (found readiness, _ error) {
	isAnswer, err := askReady(ctx, conn, clusters, &found)
	if !isAnswer {
		return readiness{}, err
	} else if found.Node == found.LeaderID {
		found.AgeMs = 0 // A leader's own age only says when it last committed.
	}
	return found, err
}

// askReady decodes the body of /readyz into found. isAnswer is false for a proxy's page.
func askReady(
	ctx context.Context, conn *connection, clusters []string, found any,
) (isAnswer bool, _ error) {
	// For a ping, the header stands in for the check of the connection.
	ctx = context.WithValue(ctx, nodeCheckKey{}, new(nodeCheck))
	sent, err := http.NewRequestWithContext(ctx, http.MethodGet, conn.endpoint+"/readyz", nil)
	if err != nil {
		return false, err
	}
	if len(clusters) > 0 {
		sent.Header.Set(clusterHeader, strings.Join(clusters, ","))
	}
	response, err := conn.RoundTrip(sent)
	if err != nil {
		return false, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(io.LimitReader(response.Body, pingBytesMax))
	return json.Unmarshal(text, found) == nil, err
}
