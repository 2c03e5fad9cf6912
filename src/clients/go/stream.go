// Reads one stream of server-sent events.

package holdfast

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"strings"
	"time"
)

type stream struct {
	request *request
	route   *route
	monitor *monitor
	lines   *bufio.Scanner
}

// openStream returns a stream that the caller must close.
func (t *transport) openStream(ctx context.Context, r *request) (*stream, error) {
	r.expects, r.priority = eventStream, laneless
	if err := t.call(ctx, r); err != nil {
		return nil, err
	}
	return &stream{r, t.route(r.shard), &t.monitor, linesOf(r.stream)}, nil
}

func linesOf(source io.Reader) *bufio.Scanner {
	lines := bufio.NewScanner(source)
	lines.Buffer(nil, answerBytesMax)
	return lines
}

func (s *stream) close() { s.request.endStream() }

// next decodes a message into data, and returns its type. A stream is dead after the given silence.
func (s *stream) next(silence time.Duration, data any) (kind string, err error) {
	defer time.AfterFunc(silence, s.close).Stop()
	for {
		hasLine := s.lines.Scan()
		field, value, _ := strings.Cut(s.lines.Text(), ":")
		var failed struct{ Error refusal }
		if kind == "error" {
			data = &failed
		}
		switch {
		case !hasLine || (field == "data" && json.Unmarshal([]byte(value), data) != nil):
			return "", newError("NO_QUORUM", "the stream of events has ended or is silent")
		case field == "event":
			kind = strings.TrimSpace(value)
		case field != "data":
		case kind != "error":
			s.monitor.onMessage(s.request.attempt)
			return kind, nil
		case failed.Error.Code == "UNAUTHENTICATED":
			return "", newError(
				"NO_QUORUM", "the stream's credentials have ended; there may be newer ones",
			)
		default:
			return "", failed.Error.toError()
		}
	}
}

// avoidNode makes the next stream go elsewhere.
func (s *stream) avoidNode() { s.route.avoid(s.request.endpoint) }
