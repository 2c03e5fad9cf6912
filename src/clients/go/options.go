// The options of an acquire, and the checks that precede any request.

package holdfast

import (
	"math"
	"net/url"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

const (
	day     = 24 * time.Hour
	forever = 100 * 365 * day
)

// Forever, as the argument of WithWait, also waits for a cluster that is down when the call starts.
const Forever = forever

// terms is the body of an acquire.
type terms struct {
	RequestID      string   `json:"request_id,omitempty"`
	Sequence       int64    `json:"sequence,omitempty"`
	Acknowledged   []int64  `json:"acknowledged,omitempty"`
	SessionID      string   `json:"session_id"`
	AcceptsHoldMax bool     `json:"accepts_hold_max,omitempty"`
	AnswerQueued   bool     `json:"answer_queued,omitempty"`
	WaitMs         int64    `json:"wait_ms,omitempty"`
	TTLMs          int64    `json:"ttl_ms,omitempty"`
	HoldMsMin      int64    `json:"hold_ms_min,omitempty"`
	HoldMsMax      int64    `json:"hold_ms_max,omitempty"`
	LockDelayMs    int64    `json:"lock_delay_ms,omitempty"`
	Mode           Mode     `json:"mode,omitempty"`
	Permits        int      `json:"permits,omitempty"`
	Capacity       int      `json:"capacity,omitempty"`
	Metadata       string   `json:"metadata,omitempty"`
	Owner          string   `json:"owner,omitempty"`
	MoreNames      []string `json:"more_names,omitempty"`
	Within         string   `json:"within,omitempty"`

	outlastsOutages bool   // The caller has asked for Forever.
	prefix          string // This is that of the caller's namespace.
	own             string // A detachable lease has the sessions with this key to itself.
	work            workKind
}

// Option changes an acquire.
type Option func(*terms) error

// WithTTL sets how long the lease outlives its last renewal. The cluster's default is 30 seconds. A
// lock's policy may set another. The range is 1 s to 24 h, unless the cluster's settings differ. If
// sessionTtlMsGreatest is lower, that is how long the lease outlives its last renewal.
func WithTTL(d time.Duration) Option {
	return func(t *terms) error { return setMs(&t.TTLMs, "the TTL", d, 100*time.Millisecond, day) }
}

// WithWait limits the time in the lock's queue. Without it, an acquire waits until its context
// ends. With 0 it tries once. After the wait, the error is ErrWaitTimeout. If the cluster's
// waitMsGreatest is below both this and an hour, it is ErrBadRequest, except for Forever.
func WithWait(d time.Duration) Option {
	return func(t *terms) error {
		t.outlastsOutages = d >= forever
		return setMs(&t.WaitMs, "the wait", lesser(d, forever), 0, forever)
	}
}

// WithMinHold keeps the lock taken this long after the grant, even if it is released earlier. It is
// at most 24 h, and 0 by default.
func WithMinHold(d time.Duration) Option {
	return func(t *terms) error { return setMs(&t.HoldMsMin, "the minimum hold", d, 0, day) }
}

// WithMaxHold ends the lease this long after the grant. The range is 1 ms to about 49 days. By
// default there is no limit.
func WithMaxHold(d time.Duration) Option {
	return func(t *terms) error {
		return setMs(&t.HoldMsMax, "the maximum hold", d, time.Millisecond, fromMs(math.MaxUint32))
	}
}

// WithLockDelay keeps the lock unavailable this long after the lease is lost. It also follows
// ReleaseUnfinished. It is at most 24 h, and 0 by default.
func WithLockDelay(d time.Duration) Option {
	return func(t *terms) error { return setMs(&t.LockDelayMs, "the lock delay", d, 0, day) }
}

// WithMetadata gives text that readers of the lock see. It has at most 1,024 bytes.
func WithMetadata(text string) Option {
	return func(t *terms) error {
		t.Metadata = text
		return checkText("the metadata", text, 1024)
	}
}

// WithOwner names the sequential task that acquires, for deadlock detection. It has 1 to 128 bytes,
// and is not inherited.
func WithOwner(owner string) Option {
	return func(t *terms) error {
		t.Owner = owner
		return checkLabel("the owner", owner, 128)
	}
}

// WithDetachable lets Lease.Detach pass the lease to another process. It takes a session of its
// own. It cannot be combined with WithOwner.
func WithDetachable() Option {
	return func(t *terms) error {
		t.own = newKey()
		return nil
	}
}

// WithShared holds the lock together with other readers.
func WithShared() Option {
	return func(t *terms) error {
		t.Mode = Shared
		return nil
	}
}

// WithPermits uses the lock as a semaphore of the given capacity, and takes some of its permits.
// The range is 1 <= permits <= capacity <= 1,000,000.
func WithPermits(permits, capacity int) Option {
	return func(t *terms) error {
		if permits < 1 || permits > capacity || capacity > 1_000_000 {
			return badRequest(
				"%d of %d permits; give 1 <= permits <= capacity <= 1000000", permits, capacity,
			)
		}
		t.Permits, t.Capacity = permits, capacity
		return nil
	}
}

func termsOf(prefix string, names []string, options []Option) (terms, error) {
	t := terms{AcceptsHoldMax: true, WaitMs: toMs(forever), prefix: prefix}
	distinct, size := map[string]bool{}, 0
	for _, name := range names {
		if err := checkName(prefix, name); err != nil {
			return t, err
		}
		distinct[name], size = true, size+len(prefix)+len(name)
	}
	if len(names) == 0 || len(names) > 64 || len(distinct) < len(names) || size > 30_000 {
		return t, badRequest("a set needs 1 to 64 distinct names, of at most 30,000 bytes in all")
	}
	for _, name := range names[1:] {
		t.MoreNames = append(t.MoreNames, prefix+name)
	}
	for _, option := range options {
		if option == nil {
			return t, badRequest("an option is nil")
		}
		if err := option(&t); err != nil {
			return t, err
		}
	}
	if t.HoldMsMax > 0 && t.HoldMsMin > t.HoldMsMax {
		return t, badRequest("the minimum hold must not be longer than the maximum hold")
	}
	if t.own != "" && t.Owner != "" {
		return t, badRequest("a detachable lease cannot have an owner")
	}
	if t.Capacity > 0 {
		if t.Mode != "" || len(names) > 1 {
			return t, badRequest("a semaphore cannot be shared or be part of a set")
		}
		t.Mode = Semaphore
	}
	return t, nil
}

// setMs also refuses a few nanoseconds, which are most likely a number without its unit.
func setMs(field *int64, what string, d, least, most time.Duration) error {
	if d > 0 && d < 100*time.Microsecond {
		return badRequest("%s is only %v; give a unit, as in 30*time.Second", what, d)
	} else if d < least || d > most {
		return badRequest("%s is %v; give %v to %v, such as 30*time.Second", what, d, least, most)
	}
	*field = toMs(d)
	return nil
}

func checkText(what, text string, bytesMax int) error {
	if !utf8.ValidString(text) {
		return badRequest("%s is not valid UTF-8", what)
	} else if len(text) > bytesMax {
		return badRequest("%s may have at most %d bytes; it has %d", what, bytesMax, len(text))
	}
	return nil
}

func checkLabel(what, text string, bytesMax int) error {
	if text == "" || strings.IndexFunc(text, unicode.IsControl) >= 0 {
		return badRequest("%s is %q; it must not be empty or have control characters", what, text)
	}
	return checkText(what, text, bytesMax)
}

// checkName also checks the relative name by itself, so that no prefix can make a bad one valid.
func checkName(prefix, name string) error {
	if err := checkLabel("the name", name, 512); err != nil || prefix == "" {
		return err
	}
	return checkLabel("the name with its prefix", prefix+name, 512)
}

// segment encodes a lock's name for a path, where the bare names . and .. would be directories.
func segment(name string) string { return strings.ReplaceAll(url.PathEscape(name), ".", "%2E") }
