// Follows a stream of server-sent events across lost connections and nodes.

package holdfast

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"sync"
	"time"
)

// A stream is dead after this silence, since a node reports progress about every five seconds.
var silenceTime = 15 * time.Second

// Event is a change of a lock, a part of a snapshot, or a change of an election's leader.
type Event struct {
	// Type is "granted", "ended", "snapshot" and so on. Observe gives "leader" or "no_leader".
	Type     string
	Revision int64
	Name     string
	Token    int64       `json:"fencing_token"`
	Cause    string      // Cause says how a lease or wait ended.
	Locks    []LockState // Locks is a part of a snapshot.
	First    bool        // First marks the first part of a snapshot. Discard what you knew before.
	Leader   *Leader     // Observe sets Leader. It is nil if there is no leader.
}

// Leader is the winner of an election.
type Leader struct {
	Token int64 `json:"fencing_token"`
	Value string
}

// WatchOptions says what to watch. The zero value follows one lock from now on.
type WatchOptions struct {
	Prefix bool // Prefix follows all locks whose names begin with the name.
	// Shard selects one shard's part of a prefix. By default, all shards are covered.
	Shard    string
	Revision int64 // Revision is the first revision to deliver.
	// Snapshot begins with the current state, and bridges any later gap with another.
	Snapshot bool
}

// Watcher returns each change once and in order. It ends with its context, or with Close.
type Watcher struct {
	client      *Client
	parent, ctx context.Context
	cancel      func()
	path        string
	options     WatchOptions
	prefix      string
	namespace   string

	mu       sync.Mutex
	open     *stream
	unread   *Event
	revision int64 // This is the next revision to deliver, or 0 if it is unknown.
	isMerged bool  // Several shards have names under the prefix, so a node must merge them.
}

// Watch follows a lock or a prefix. No change after it returns is missed.
func (v *view) Watch(ctx context.Context, name string, options WatchOptions) (*Watcher, error) {
	full, err := v.prefix+name, checkName(v.prefix, name)
	if options.Prefix && full == "" {
		err = nil
	} else if options.Prefix && name == "" {
		err = checkName("", full)
	}
	w := &Watcher{path: "/v1/watch", options: options, namespace: v.prefix}
	switch {
	case err != nil:
		return nil, err
	case options.Revision < 0 || (options.Revision > 0 && options.Snapshot):
		return nil, badRequest("give either a positive Revision or Snapshot")
	case options.Prefix:
		w.prefix = full
	case options.Shard != "":
		return nil, badRequest("Shard needs Prefix")
	default:
		w.path = "/v1/locks/" + segment(full) + "/watch"
	}
	return v.client.start(ctx, w)
}

// Observe reports the leader of an election, and then each change, in Event.Leader.
func (v *view) Observe(ctx context.Context, name string) (*Watcher, error) {
	if err := checkName(v.prefix, name); err != nil {
		return nil, err
	}
	return v.client.start(ctx, &Watcher{
		path:    "/v1/elections/" + segment(v.prefix+name) + "/observe",
		options: WatchOptions{Snapshot: true}, namespace: v.prefix,
	})
}

// start reads the first message, which fixes the starting point.
func (c *Client) start(ctx context.Context, w *Watcher) (_ *Watcher, err error) {
	w.client, w.parent, w.revision = c, ctx, w.options.Revision
	w.ctx, w.cancel = context.WithCancel(ctx)
	if w.unread, err = w.receive(now() + c.config.Timeout); err != nil {
		w.cancel()
		return nil, err
	}
	c.spawn(func() {
		select {
		case <-w.ctx.Done():
		case <-c.closed.Done():
		}
		w.Close()
	})
	return w, nil
}

// Next waits for the next event, also through an outage of the cluster. It fails with ErrCompacted
// if the watch cannot continue without a gap.
func (w *Watcher) Next() (_ Event, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	event := w.unread
	for w.unread = nil; event == nil || event.Type == "progress" || !w.localize(event); {
		if event, err = w.receive(forever); err != nil {
			return Event{}, err
		}
	}
	return *event, nil
}

// localize gives an event relative names, and says whether it belongs to the namespace.
func (w *Watcher) localize(event *Event) (isInside bool) {
	locks := event.Locks[:0]
	for _, lock := range event.Locks {
		lock.Name, isInside = relative(w.namespace, lock.Name)
		if isInside {
			locks = append(locks, lock)
		}
	}
	event.Locks = locks
	event.Name, isInside = relative(w.namespace, event.Name)
	return isInside || event.Name == ""
}

// Close ends the watch. A Next that is waiting returns ErrClosed.
func (w *Watcher) Close() {
	w.cancel()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.disconnect()
}

func (w *Watcher) disconnect() {
	if w.open != nil {
		w.open.close()
	}
	w.open, w.unread = nil, nil
}

func (w *Watcher) receive(giveUpAt instant) (*Event, error) {
	for failures, downSince := 0, forever; ; failures++ {
		event, err := w.read()
		if err == nil {
			if event.Type != "snapshot" {
				w.revision = event.Revision + 1
			}
			return event, nil
		}
		if w.open != nil && w.ctx.Err() == nil {
			w.open.avoidNode()
		}
		w.disconnect()
		var fault *Error
		switch {
		case w.parent.Err() != nil:
			return nil, w.parent.Err()
		case w.ctx.Err() != nil:
			return nil, ErrClosed
		case errors.Is(err, ErrCompacted) && w.options.Snapshot:
			w.revision = 0
		case refusalOf(err).Code == "CROSS_SHARD" && !w.isMerged:
			w.isMerged = true
		case !errors.As(err, &fault) || !fault.isTemporary() || now() >= giveUpAt:
			return nil, err
		}
		downSince = lesser(downSince, now())
		w.client.warnOfOutage(eventStream, downSince, nil, err)
		w.client.pool.dropIdle()
		sleep(w.ctx, backoff(failures))
	}
}

func (w *Watcher) connect() (err error) {
	query := url.Values{}
	if w.revision > 0 {
		query.Set("revision", fmt.Sprint(w.revision))
	} else if w.options.Snapshot {
		query.Set("snapshot", "true")
	}
	for name, value := range map[string]string{"prefix": w.prefix, "shard": w.options.Shard} {
		if value != "" {
			query.Set(name, value)
		}
	}
	if w.isMerged {
		query.Set("merge", "true")
	}
	// Streams have their own route, so that a broken one does not move other requests.
	w.open, err = w.client.openStream(w.ctx, &request{
		method: "GET", path: w.path, query: query, shard: eventStream,
	})
	return err
}

func (w *Watcher) read() (_ *Event, err error) {
	if w.open == nil {
		if err := w.connect(); err != nil {
			return nil, err
		}
	}
	event := &Event{}
	event.Type, err = w.open.next(silenceTime, event)
	return event, err
}
