// Finds a lock's shard and session, and acquires the lock.

package holdfast

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"net/url"
	"os"
	"time"
)

const (
	waitMax       = time.Hour // One request waits at most this long; a longer wait queues again.
	knownNamesMax = 10_000
	mainShard     = "main"
)

func newKey() string {
	var key [16]byte
	if _, err := rand.Read(key[:]); err != nil {
		panic("holdfast: no random numbers: " + err.Error())
	}
	return hex.EncodeToString(key[:])
}

func (c *Client) acquire(ctx context.Context, name string, t terms) (*Lease, error) {
	waitUntil := now() + fromMs(t.WaitMs)
	for restarts := 0; ; restarts++ {
		shard, err := c.shardOf(ctx, name)
		if err != nil {
			return nil, err
		}
		s, err := c.sessionOf(ctx, shard)
		if err != nil {
			return nil, err
		}
		left := greater(time.Millisecond, waitUntil-now())
		if t.WaitMs > 0 {
			t.WaitMs = toMs(lesser(left, waitMax))
		}
		if deadline, ok := ctx.Deadline(); ok {
			// The context ends this wait. The cluster ends it soon after, in case the cancel is lost.
			t.WaitMs = lesser(t.WaitMs, toMs(lesser(waitMax, greater(0, time.Until(deadline)))+time.Second))
		}
		lease, err := s.attempt(ctx, name, t)
		switch answer := refusalOf(err); {
		case err != nil && c.closed.Err() != nil:
			return nil, ErrClosed
		case answer.Code == "SESSION_EXPIRED":
			s.end("its session has ended")
		case answer.Code == "CROSS_SHARD" && answer.OwnerShard != nil:
			c.noteShard(name, fmt.Sprint(answer.OwnerShard))
		case answer.Code != "WAIT_TIMEOUT" || left <= fromMs(t.WaitMs):
			return lease, err
		}
		if now() > waitUntil+c.config.Timeout {
			return nil, newError("NO_QUORUM", "%q was not acquired in time: %v", name, err)
		}
		sleep(ctx, backoff(restarts))
	}
}

func (s *session) attempt(ctx context.Context, name string, t terms) (*Lease, error) {
	t.RequestID, t.SessionID = newKey(), s.id
	l := &Lease{session: s, terms: t, done: make(chan struct{})}
	r := s.request("POST", "/v1/locks/"+segment(name)+"/acquire", "held", &t, &l.grant)
	sentAt := now()
	r.key, r.waitUntil = t.RequestID, sentAt+fromMs(t.WaitMs)
	s.setPending(pending{t, sentAt, t.WaitMs > 0})
	err := s.client.call(ctx, r)
	if err == nil {
		err = s.confirm(ctx, l, sentAt)
	}
	if err == nil {
		return l, nil
	}
	if r.isInDoubt && !errors.Is(err, ErrLockBusy) {
		s.cancelLater(t)
	} else {
		s.settle(t)
	}
	return nil, err
}

// confirm gives a grant its safe deadline. sentAt is when its request was first sent.
func (s *session) confirm(ctx context.Context, l *Lease, sentAt instant) error {
	latest := l.grant.period
	isLengthened, err := s.lengthen(ctx, latest.TTLMs)
	// A replayed lease may have ended, and after a wait little of a lease is provably left.
	isOld := now()-sentAt > fromMs(latest.ExpiresAt-latest.ClusterTime)/3
	if err == nil && (l.grant.Replay || isOld || isLengthened) {
		latest, sentAt, err = s.renewLease(ctx, l.grant.ID, object{})
	}
	if err != nil {
		return err
	}
	l.renewedAt, l.expiresAt = sentAt, latest.ExpiresAt
	l.deadline = safeDeadline(sentAt, latest.ExpiresAt-latest.ClusterTime)
	return s.adopt(l)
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
	err := c.read(ctx, "/v1/shards", url.Values{"name": {name}}, "lock", &found)
	c.noteShard(name, found.Lock.Shard)
	return found.Lock.Shard, err
}

func (c *Client) noteShard(name, shard string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.shards == nil || len(c.shards) >= knownNamesMax {
		c.shards = map[string]string{}
	}
	c.shards[name] = shard
}

// sessionOf returns the shard's session. Callers share one opening.
func (c *Client) sessionOf(ctx context.Context, shard string) (*session, error) {
	for {
		c.mu.Lock()
		o := c.sessions[shard]
		isFirst := o == nil
		if isFirst {
			o = &opening{done: make(chan struct{})}
			c.sessions[shard] = o
		}
		c.mu.Unlock()
		if isFirst {
			o.err = c.open(ctx, shard, o)
			o.isAbandoned = ctx.Err() != nil
			close(o.done)
		} else {
			select {
			case <-o.done:
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}
		if c.closed.Err() != nil {
			return nil, ErrClosed
		} else if o.err == nil && o.session.use() {
			return o.session, nil
		}
		c.mu.Lock()
		if c.sessions[shard] == o && c.closed.Err() == nil {
			delete(c.sessions, shard)
		}
		if errors.Is(o.err, ErrBadRequest) {
			c.shards = map[string]string{} // The shard was removed.
		}
		c.mu.Unlock()
		if o.err != nil && (isFirst || !o.isAbandoned) {
			return nil, o.err
		}
	}
}

type opening struct {
	done        chan struct{}
	session     *session
	err         error
	isAbandoned bool // The opener's context has ended, so another caller takes over.
}

func (c *Client) open(ctx context.Context, shard string, o *opening) error {
	var opened struct {
		period
		ID     string `json:"session_id"`
		Secret string
	}
	t := now()
	s := &session{
		client: c, shard: shard, wake: make(chan struct{}, 1), fault: unanswered,
		leases: map[string]*Lease{}, orphans: map[string]bool{}, pending: map[string]pending{}, renewedAt: t,
	}
	host, _ := os.Hostname()
	r := s.request("POST", "/v1/sessions", "secret", nil, &opened)
	r.key = newKey()
	r.body = object{"request_id": r.key, "metadata": fmt.Sprint(host, " ", os.Getpid())}
	r.query.Set("shard", shard)
	if err := c.call(ctx, r); err != nil {
		return err
	}
	s.id, s.secret, s.ttlMs, s.usedAt = opened.ID, opened.Secret, opened.TTLMs, now()
	s.ctx, s.cancel = context.WithCancel(c.closed)
	c.mu.Lock()
	o.session = s
	c.mu.Unlock()
	c.spawn(s.supervise)
	return nil
}
