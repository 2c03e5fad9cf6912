// Package holdfast is a client for Holdfast: distributed locks with leases and fencing tokens.
//
// Connect once, share the Client among goroutines, and run work under a lock with Client.WithLock.
// The client renews leases, retries requests and fails over between nodes.
package holdfast

import (
	"container/list"
	"context"
	"net/url"
	"sync"
)

// Client is a client of one cluster. Goroutines may share it, and they exclude each other as
// separate processes do. It has the methods of a Namespace, for all names.
type Client struct {
	view
	transport
	shutdown
	goroutines sync.WaitGroup
	claims     claims
	activities notices

	mu       sync.Mutex // Take mu after a session's mutex, never before it.
	sessions sessionTable
	shards   map[string]string // shards maps lock names to shards. It is nil without shards.
}

// Connect returns a client as soon as a node has accepted the credentials. ctx limits only this
// call. It fails with ErrBadRequest, ErrUnauthenticated or ErrUnavailable, and with the code
// UNSUPPORTED_VERSION if every node runs Holdfast 0.4.0 or earlier.
func Connect(ctx context.Context, config Config) (*Client, error) {
	if err := config.resolve(); err != nil {
		return nil, err
	}
	c := &Client{
		sessions: sessionTable{}, claims: claims{byName: map[string]*list.List{}},
	}
	c.view.client = c
	c.stopTime, c.waitsEnded = stopTime, make(chan struct{})
	if err := c.transport.start(config); err != nil {
		return nil, err
	}
	c.closed, c.stop = context.WithCancel(backgroundRoot)
	if err := c.checkCluster(ctx); err != nil {
		_ = c.Close()
		return nil, err
	}
	return c, nil
}

// String leaves out the credentials.
func (c *Client) String() string { return "client of " + c.config.Endpoints[0] }

// spawn starts a goroutine that Close waits for. A closed client starts none.
func (c *Client) spawn(work func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.spawnLocked(work)
}

func (c *Client) spawnLocked(work func()) {
	if c.closed.Err() == nil {
		c.goroutines.Add(1)
		go func() {
			defer c.goroutines.Done()
			work()
		}()
	}
}

func (c *Client) read(
	ctx context.Context, shard, path string, query url.Values, expects string, answer any,
) error {
	return c.call(ctx, &request{
		method: "GET", path: path, query: query, expects: expects, answer: answer, shard: shard,
	})
}
