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

// letGo says that the call with this key has ended. It also forgets the sessions that are over.
func (c *Client) letGo(own string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for key, o := range c.sessions {
		if key.own == own && o.session != nil {
			o.session.isLetGo.Store(true)
			notify(o.session.wake)
		} else if key.own != "" && (o.err != nil || (o.session != nil && o.session.isOver.Load())) {
			delete(c.sessions, key)
		}
	}
}
