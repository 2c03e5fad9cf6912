// What a client reports, for logs and metrics.

package holdfast

import (
	"fmt"
	"log"
	"time"
)

// Logger takes a message, and then keys and values in turn. A *slog.Logger is one.
type Logger interface {
	Debug(message string, args ...any)
	Warn(message string, args ...any)
}

// NoLogger, as Config.Logger, silences the client.
var NoLogger Logger = noLogger{}

type noLogger struct{}

func (noLogger) Debug(string, ...any) {}

func (noLogger) Warn(string, ...any) {}

// standardLogger is the default. It gives warnings to the package log, a line each.
type standardLogger struct{ noLogger }

func (standardLogger) Warn(message string, args ...any) {
	for at := 0; at+1 < len(args); at += 2 {
		message += fmt.Sprintf(" %v=%q", args[at], fmt.Sprint(args[at+1]))
	}
	log.Print(message)
}

// ActivityKind says what has happened. Its text suits the label of a metric.
type ActivityKind string

// The kinds of an Activity.
const (
	Acquired      ActivityKind = "acquired"
	AcquireFailed ActivityKind = "acquire_failed"
	Released      ActivityKind = "released"
	Lost          ActivityKind = "lost"
	Renewed       ActivityKind = "renewed"
	RenewalFailed ActivityKind = "renewal_failed"
)

// Activity is what Config.OnActivity hears of.
type Activity struct {
	Kind ActivityKind
	// Name is the lock, or the first of a set. It is empty for a renewal, which covers a whole
	// session.
	Name string
	// Lease is set for Acquired, Released and Lost.
	Lease *Lease
	// Duration is how long the acquire or the renewal took, or for how long the lease was held.
	Duration time.Duration
	Err      error
}

// report must be called without any mutex of the client.
func (c *Config) report(activity Activity) {
	if c.OnActivity != nil {
		c.OnActivity(activity)
	}
}

// reportLater does not wait for the hook.
func (c *Client) reportLater(activity Activity) {
	if c.config.OnActivity != nil {
		c.activities.post(func() { c.config.OnActivity(activity) })
	}
}
