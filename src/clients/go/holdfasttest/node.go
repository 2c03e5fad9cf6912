// Package holdfasttest has a fake node in this process, for unit tests of code that takes locks.
// The code under test runs the real client and gets real leases:
//
//	node := holdfasttest.New(t)
//	lease, _ := node.Client().Acquire(ctx, "report")
//	node.Revoke("report") // Now lease.Err() matches holdfast.ErrLeaseLost.
package holdfasttest

import (
	"context"
	"net/http/httptest"
	"sync"
	"testing"

	"holdfast"
)

// Node keeps its locks in memory and serves real clients on a loopback port. Its methods report a
// failure with Fatalf, so call them from the goroutine that runs the test.
type Node struct {
	// URL is the endpoint, for code that connects by itself.
	URL string

	t      testing.TB
	server *server
	rival  *holdfast.Client

	mu      sync.Mutex
	leases  map[int64]*holdfast.Lease // These are the leases of this node's clients, by token.
	revoked map[int64]bool
}

// New starts a node. The node and its clients are closed when the test ends.
func New(t testing.TB) *Node {
	t.Helper()
	n := &Node{
		t: t, server: newServer(), leases: map[int64]*holdfast.Lease{}, revoked: map[int64]bool{},
	}
	listener := httptest.NewServer(n.server)
	t.Cleanup(func() {
		n.server.close()
		listener.Close()
	})
	n.URL = listener.URL
	n.rival = n.Client()
	return n
}

// Client returns a new client, which ignores the HOLDFAST_ variables.
func (n *Node) Client() *holdfast.Client {
	n.t.Helper()
	return n.ClientWith(holdfast.Config{})
}

// ClientWith is Client with your own configuration. It replaces the endpoints.
func (n *Node) ClientWith(config holdfast.Config) *holdfast.Client {
	n.t.Helper()
	config.Endpoints, config.IgnoreEnvironment = []string{n.URL}, true
	next := config.OnActivity
	config.OnActivity = func(activity holdfast.Activity) {
		if next != nil {
			next(activity)
		}
		if activity.Kind == holdfast.Acquired {
			n.track(activity.Lease)
		}
	}
	client, err := holdfast.Connect(context.Background(), config)
	if err != nil {
		n.t.Fatalf("holdfasttest: cannot connect: %v", err)
	}
	n.t.Cleanup(func() { _ = client.ReleaseAllAndClose() })
	return client
}

// track remembers a lease for Revoke, which may have ended it while its grant was on the way.
func (n *Node) track(lease *holdfast.Lease) {
	n.mu.Lock()
	n.leases[lease.Token()] = lease
	isRevoked := n.revoked[lease.Token()]
	n.mu.Unlock()
	if isRevoked {
		_ = lease.Verify(context.Background())
	}
}

// Hold takes a lock as another process would, and keeps it until you release the lease. The test
// fails if the lock is busy, unless you give holdfast.WithWait.
func (n *Node) Hold(name string, options ...holdfast.Option) *holdfast.Lease {
	n.t.Helper()
	options = append([]holdfast.Option{holdfast.WithWait(0)}, options...)
	lease, err := n.rival.Acquire(context.Background(), name, options...)
	if err != nil {
		n.t.Fatalf("holdfasttest: cannot hold %q: %v", name, err)
	}
	return lease
}

// Get reads a lock's holders and the length of its queue.
func (n *Node) Get(name string) holdfast.LockState {
	n.t.Helper()
	state, err := n.rival.Get(context.Background(), name)
	if err != nil {
		n.t.Fatalf("holdfasttest: cannot read %q: %v", name, err)
	}
	return state
}

// Revoke forces the release of a lock: it ends its leases and delays, and grants the next waiter.
// The leases of this node's clients are lost when it returns. Any other client notices at its next
// renewal. The test fails if the lock is free.
func (n *Node) Revoke(name string) {
	n.t.Helper()
	var ended []*claim
	n.server.settled(func() { ended = n.server.force(name) })
	if len(ended) == 0 {
		n.t.Fatalf("holdfasttest: nobody holds %q, so there is nothing to revoke", name)
	}
	for _, c := range ended {
		n.mu.Lock()
		n.revoked[c.token] = true
		lease := n.leases[c.token]
		n.mu.Unlock()
		if lease != nil {
			_ = lease.Verify(context.Background()) // The error is the loss.
		}
	}
}
