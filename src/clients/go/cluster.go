// What a client knows of its cluster: that all endpoints lead to it, and which shard has a name.

package holdfast

import (
	"context"
	"net/url"
	"time"
)

const (
	knownNamesMax = 10_000
	mainShard     = "main"
	// Every node answers such a request itself. It has its own route and lanes, so that it never
	// waits for a shard that is down.
	anyShard = ""
)

var probeTime = time.Second

type shardMap struct {
	ClusterID string `json:"cluster_id"`
	Attached  bool
	Shard     string
	Shards    []struct {
		Name      string
		Number    int
		ClusterID string `json:"cluster_id"`
	}
}

// clusters returns the ids of the node's shards and of its cluster.
func (m *shardMap) clusters() (ids []string) {
	for _, shard := range m.Shards {
		ids = append(ids, shard.ClusterID)
	}
	if m.ClusterID != "" && indexOf(ids, m.ClusterID) < 0 {
		ids = append(ids, m.ClusterID)
	}
	return ids
}

// isOf is true if the node belongs to the deployment with these ids. A restored copy lists them
// too, but is detached.
func (m *shardMap) isOf(known []string) bool {
	return indexOf(known, m.ClusterID) >= 0 || (m.Attached && m.lists(known))
}

func (m *shardMap) lists(known []string) bool {
	for _, id := range m.clusters() {
		if indexOf(known, id) >= 0 {
			return true
		}
	}
	return false
}

func (m *shardMap) names() (names []string) {
	for _, shard := range m.Shards {
		names = append(names, shard.Name)
	}
	if len(names) == 0 {
		return []string{mainShard}
	}
	return names
}

func checkRequest(found *shardMap) *request {
	return &request{
		method: "GET", path: "/v1/shards", expects: "shards", answer: found, shard: mainShard,
		isCheck: true,
	}
}

// Shards returns the names of all shards. A call about a lock goes to the one that owns it.
func (c *Client) Shards(ctx context.Context) ([]string, error) {
	var found shardMap
	if err := c.read(ctx, anyShard, "/v1/shards", nil, "shards", &found); err != nil {
		return nil, err
	}
	return found.names(), nil
}

// checkCluster learns whether there are shards, and refuses endpoints that lead to two clusters.
func (c *Client) checkCluster(ctx context.Context) (mismatch error) {
	var found shardMap
	first := checkRequest(&found)
	if err := c.call(ctx, first); err != nil {
		return err
	}
	if names := found.names(); len(names) > 1 || names[0] != mainShard {
		c.shards = map[string]string{}
	}
	known, results, count := found.clusters(), make(chan error), 0
	for _, endpoint := range c.route(mainShard).sound() {
		if endpoint != first.endpoint && len(known) > 0 {
			count++
			go func(endpoint string) {
				results <- c.probe(ctx, endpoint, first.endpoint, known)
			}(endpoint)
		}
	}
	for ; count > 0; count-- {
		if err := <-results; err != nil {
			mismatch = err
		}
	}
	return mismatch
}

func (c *Client) probe(ctx context.Context, endpoint, first string, known []string) error {
	var found shardMap
	// The attempt fails at another cluster, but it still reads that cluster's map.
	if c.send(ctx, endpoint, checkRequest(&found), probeTime) == nil || len(found.clusters()) == 0 {
		return nil
	} else if found.lists(known) {
		return nil
	}
	return badRequest(
		"the endpoints lead to two clusters: %s is of %s, and %s of %s",
		first, known[0], endpoint, found.clusters()[0],
	)
}

// shardOf returns the probable owner of a name. An acquire in another shard has no effect.
func (c *Client) shardOf(ctx context.Context, name string) (string, error) {
	c.mu.Lock()
	shard, isSharded := c.shards[name], c.shards != nil
	c.mu.Unlock()
	if !isSharded {
		return mainShard, nil
	} else if shard != "" {
		return shard, nil
	}
	var found struct{ Lock struct{ Shard string } }
	err := c.read(ctx, anyShard, "/v1/shards", url.Values{"name": {name}}, "lock", &found)
	if err == nil {
		c.noteShard(name, found.Lock.Shard)
	}
	return found.Lock.Shard, err
}

// noteShard forgets the name's shard if it is given none.
func (c *Client) noteShard(name, shard string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.shards == nil || len(c.shards) >= knownNamesMax || shard == "" {
		c.shards = map[string]string{}
	}
	c.shards[name] = shard
}
