// The session of one detachable lease. It closes itself once its call has let it go, and the
// cluster has confirmed the release or the cancel, because a close cannot waive a minimum hold.

package holdfast

import "context"

// ownSession starts with the default TTL where a session cannot have that of the lease.
func (c *Client) ownSession(ctx context.Context, shard string, t terms) (*session, error) {
	s, err := c.sessionOf(ctx, sessionKey{shard: shard, ttlMs: t.TTLMs, own: t.own})
	if t.TTLMs > 0 && isInvalid(err) {
		return c.sessionOf(ctx, sessionKey{shard: shard, own: t.own})
	}
	return s, err
}

// letGo marks the sessions that one call has opened for itself, once that call has ended.
func (c *Client) letGo(own string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, o := range c.sessions[own] {
		o.isLetGo = true
		if o.session != nil {
			o.session.isLetGo.Store(true)
			notify(o.session.wake)
		}
	}
}

// superviseLocked runs a new session. That of a detachable lease is forgotten at its end, unless
// the client is closed and has yet to close it.
func (c *Client) superviseLocked(key sessionKey, o *opening) {
	o.session.isLetGo.Store(o.isLetGo)
	c.spawnLocked(func() {
		o.session.supervise()
		c.mu.Lock()
		defer c.mu.Unlock()
		if key.own != "" && c.closed.Err() == nil {
			c.sessions.remove(key, o)
		}
	})
}
