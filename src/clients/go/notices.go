// Runs the program's logger and its hook apart from the work that keeps leases.

package holdfast

import (
	"context"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode"
)

const (
	backlogMax = 10_000
	// A warning with the same topic and kind of cause is repeated after this time.
	repeatTime = time.Minute
	flushTime  = time.Second
)

// notices runs functions in order, in one goroutine. While one blocks, the oldest others are
// dropped.
type notices struct {
	mu      sync.Mutex
	backlog []func()
	done    chan struct{} // The goroutine closes this at its end. It is nil without one.
}

func (n *notices) post(notice func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.backlog) == backlogMax {
		n.backlog = n.backlog[1:]
	}
	n.backlog = append(n.backlog, notice)
	if n.done == nil {
		n.done = make(chan struct{})
		go func() {
			for each := n.next(); each != nil; each = n.next() {
				each()
			}
		}()
	}
}

func (n *notices) next() (notice func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.backlog) == 0 {
		close(n.done)
		n.backlog, n.done = nil, nil
		return nil
	}
	notice, n.backlog = n.backlog[0], n.backlog[1:]
	return notice
}

// flush waits for the backlog, but not for a function that blocks.
func (n *notices) flush() {
	n.mu.Lock()
	done := n.done
	n.mu.Unlock()
	if done != nil {
		await(context.Background(), context.Background(), done, now()+flushTime)
	}
}

// queuedLog never waits for its Logger.
type queuedLog struct {
	logger   Logger
	hasDebug bool // The program has given a logger that may want debug messages.
	lines    notices

	mu         sync.Mutex
	quietUntil map[[2]string]instant // The key is a topic and a kind of cause.
}

func (l *queuedLog) start(logger Logger) {
	l.logger, l.quietUntil = logger, map[[2]string]instant{}
	l.hasDebug = logger != nil && logger != NoLogger
	if logger == nil {
		l.logger = standardLogger{}
	}
}

func (l *queuedLog) debug(message string, args ...any) {
	if l.hasDebug {
		l.lines.post(func() { l.logger.Debug("holdfast: "+message, printable(args)...) })
	}
}

func (l *queuedLog) warn(message string, args ...any) {
	if l.logger != nil {
		l.lines.post(func() { l.logger.Warn("holdfast: "+message, printable(args)...) })
	}
}

// warnRarely warns unless the topic, and each of these kinds of cause, had a warning lately.
func (l *queuedLog) warnRarely(topic string, kinds []string, message string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	kinds = append(kinds, "")
	t, isDue := now(), false
	for _, kind := range kinds {
		isDue = isDue || t >= l.quietUntil[[2]string{topic, kind}]
	}
	if isDue {
		for _, kind := range kinds {
			l.quietUntil[[2]string{topic, kind}] = t + repeatTime
		}
		l.warn(message, args...)
	}
}

// printable keeps a node's text from starting a line of the log, or controlling a terminal.
func printable(args []any) []any {
	isHidden := func(r rune) bool { return !unicode.IsPrint(r) }
	for at, each := range args {
		if err, ok := each.(error); ok && strings.IndexFunc(err.Error(), isHidden) >= 0 {
			args[at] = strconv.Quote(err.Error())
		}
	}
	return args
}
