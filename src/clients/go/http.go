// Sends one request to one node, with the current credentials.

package holdfast

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	eventStream      = "text/event-stream"
	answerBytesUsual = 128 << 10 // A longer answer gets its memory only as it arrives.
	answerBytesMax   = 32 << 20  // No node sends a longer answer or line.
)

type request struct {
	method, path     string
	query            url.Values
	body, answer     any
	encoded          []byte // A batch has this in place of a body.
	expects          string // The answer must have this JSON member, unless this is eventStream.
	key              string // This is the request id in the body, or the session of its sequence.
	sequence         int64
	cancelsSequences bool
	// This lock name or lease id takes the place of {} in the path. A batch can carry the request.
	subject       string
	shard, secret string
	timeout       time.Duration // A timeout of 0 selects that of the Config.
	waitUntil     instant
	once          bool // With once, no node is tried twice.
	isCheck       bool // It asks a node for its cluster, so it may go to any node.
	priority      priority
	mayLinger     bool             // See acquireLingerTime.
	onFirstSend   func(at instant) // This runs once, after the wait for the first lane.
	// This runs before each attempt, which may acknowledge so many single sequences.
	onSend     func(isFirst bool, singles int)
	onFault    func(endpoint string, fault *Error)
	credential *credential // Without one, each attempt asks for the current one.

	began     instant  // The request was first tried at this time.
	calledAt  instant  // Its newest call of transport.call began at this time.
	sentAt    instant  // The last attempt was sent at this time.
	endpoint  string   // The last attempt went here.
	isQueued  bool     // The answer is that the acquire waits.
	isInDoubt bool     // An attempt was sent whose result is unknown.
	status    int      // Something has answered the request itself with this, if not always a node.
	attempt   *attempt // Without one, only its timeout ends an attempt.
	peer      *peer    // The last attempt reached this node, if it is known.
	header    http.Header
	stream    io.Reader
	endStream func()
}

func (r *request) beforeSend(at instant, singles int) {
	isFirst := r.onFirstSend != nil
	if isFirst {
		r.onFirstSend(at)
		r.onFirstSend = nil
	}
	if r.onSend != nil {
		r.onSend(isFirst, singles)
	}
}

func (r *request) fullPath() string {
	if r.subject == "" {
		return r.path
	}
	return strings.Replace(r.path, "{}", segment(r.subject), 1)
}

// noteSent takes account of an attempt that may have reached a node.
func (r *request) noteSent(fault *Error) {
	hasNoEffect := r.method == http.MethodGet || (fault != nil && fault.refusal.Outcome == "none")
	r.isInDoubt = r.isInDoubt || !hasNoEffect
}

func unansweredError() *Error { return newError("NO_QUORUM", "it did not answer in time") }

type connections struct {
	config      Config
	credentials credentials
	closed      context.Context
	log         queuedLog
	answeredAt  atomic.Int64 // A node of the deployment last answered at this instant.
	monitor     monitor
	pool        pool
	names       sync.Map                 // The key is an endpoint, and the value its *hostName.
	clusters    atomic.Pointer[[]string] // These are the deployment's ids. It is nil without any.

	mu       sync.Mutex
	attempts map[*request]func() // Each function interrupts its attempt.
}

func (c *connections) nameOf(endpoint string) *hostName {
	name, ok := c.names.Load(endpoint)
	if !ok {
		canCheck := func() bool { return c.clusters.Load() != nil }
		name, _ = c.names.LoadOrStore(endpoint, &hostName{
			resolve: net.DefaultResolver.LookupHost, canCheck: canCheck,
		})
	}
	return name.(*hostName)
}

// interrupt ends the attempts and streams that a closed client refuses, and closes the idle
// connections.
func (c *connections) interrupt() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, cancel := range c.attempts {
		cancel()
	}
	c.pool.dropIdle()
}

// closingKey marks the context of the requests that a closed client may still send.
type closingKey struct{}

func isOfClose(ctx context.Context) bool { return ctx.Value(closingKey{}) != nil }

func (c *connections) isRefused(ctx context.Context) bool {
	return c.closed.Err() != nil && !isOfClose(ctx)
}

// interruptible returns a context that ends with the client, unless it is that of the close. The
// caller must call end.
func (c *connections) interruptible(
	ctx context.Context, r *request,
) (_ context.Context, cancel, end func()) {
	ctx, cancel = context.WithCancel(ctx)
	if isOfClose(ctx) {
		return ctx, cancel, cancel
	}
	c.mu.Lock()
	c.attempts[r] = cancel
	c.mu.Unlock()
	if c.isRefused(ctx) {
		cancel()
	}
	return ctx, cancel, func() {
		cancel()
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.attempts, r)
	}
}

// send makes one attempt. If it opens a stream, the caller must call r.endStream.
func (c *connections) send(
	ctx context.Context, endpoint string, r *request, timeout time.Duration,
) *Error {
	ctx, cancel, end := c.interruptible(ctx, r)
	attempt := r.attempt
	if attempt != nil {
		attempt.interrupt, attempt.isClosing = cancel, isOfClose(ctx)
	}
	r.endpoint, r.endStream = endpoint, func() {
		end()
		c.monitor.forget(attempt)
	}
	given := r.credential
	if given == nil {
		current := c.credentials.current(ctx)
		given = &current
	}
	fault := given.fault
	defer time.AfterFunc(timeout, cancel).Stop()
	if fault == nil {
		handshakes := c.credentials.boundedHandshakes.Load()
		fault = c.sendWith(ctx, given.token, given.tls, r)
		mayBeRefused := fault != nil && (fault.refusal.Code == "" || fault.Is(ErrUnauthenticated))
		if mayBeRefused && c.credentials.boundedHandshakes.Load() > handshakes {
			c.credentials.needsCertificate.Store(true)
		}
	}
	if r.stream == nil {
		r.endStream()
	} else {
		c.monitor.expect(r, r.peer)
	}
	return fault
}

func (c *connections) sendWith(
	ctx context.Context, token string, config *tls.Config, r *request,
) *Error {
	name, began := c.nameOf(r.endpoint), now()
	conn := c.pool.take(r.endpoint, name, config)
	check := new(nodeCheck)
	fault, err := c.exchangeChecked(ctx, conn, token, r, check)
	r.peer = conn.peer.Load()
	isInQuestion := check.isInQuestion.Load()
	address, _ := conn.address.Load().(string)
	// An attempt that the caller has ended at once says nothing about the address.
	if err == nil || ctx.Err() == nil || now()-began >= attemptTime/20 {
		name.note(address, err != nil)
	}
	isReusable := err == nil && check.hasPassed.Load() && r.stream == nil && c.closed.Err() == nil
	c.pool.give(conn, isReusable)
	if err == nil {
		c.answeredAt.Store(int64(now()))
		return fault
	} else if instant(c.answeredAt.Load()) <= began {
		c.pool.dropIdle()
	}
	// The error may be the context's cause, which can be any error, even another call's refusal.
	fault = explain(err)
	if ctx.Err() != nil {
		fault = unansweredError()
	}
	if isInQuestion {
		// ErrTLS would end the retries, but the certificate may be a stranger's.
		fault = newError("NO_QUORUM", "%s", fault.Message)
	}
	if address == "" || isInQuestion {
		return name.explain(fault)
	}
	return fault
}

// exchange returns a node's refusal, or else an error if there was no answer of a node.
func exchange(
	ctx context.Context, conn connection, token string, clusters []string, r *request,
) (*Error, error) {
	var isSent atomic.Bool
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { isSent.Store(true) }}
	fault, err := roundTrip(httptrace.WithClientTrace(ctx, trace), conn, token, clusters, r)
	if isSent.Load() {
		r.noteSent(fault)
	}
	return fault, err
}

func roundTrip(
	ctx context.Context, conn connection, token string, clusters []string, r *request,
) (*Error, error) {
	body := r.encoded
	if r.body != nil {
		var err error
		if body, err = encode(r.body); err != nil {
			return nil, err
		}
	}
	target := conn.endpoint + r.fullPath()
	sent, err := http.NewRequestWithContext(ctx, r.method, target, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	sent.URL.RawQuery = r.query.Encode()
	sent.Header.Set("Content-Type", "application/json")
	if token != "" {
		sent.Header.Set("Authorization", "Bearer "+token)
	}
	if len(clusters) > 0 {
		sent.Header.Set(clusterHeader, strings.Join(clusters, ","))
	}
	if r.secret != "" {
		sent.Header.Set("Holdfast-Session-Secret", r.secret)
	}
	r.sentAt = now()
	response, err := conn.RoundTrip(sent)
	if err != nil {
		return nil, err
	}
	r.header = response.Header
	if r.expects == eventStream && strings.HasPrefix(r.header.Get("Content-Type"), eventStream) {
		r.stream = response.Body
		return nil, nil
	}
	defer response.Body.Close()
	text, err := readBody(response)
	if err != nil {
		return nil, err
	}
	r.status = response.StatusCode
	return r.readAnswer(response.StatusCode, text)
}

func encode(body any) ([]byte, error) {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(body)
	return text.Bytes(), err
}

func readBody(response *http.Response) ([]byte, error) {
	size := lesser(greater(0, response.ContentLength), answerBytesUsual) + bytes.MinRead
	text := bytes.NewBuffer(make([]byte, 0, size))
	_, err := text.ReadFrom(io.LimitReader(response.Body, answerBytesMax+1))
	if text.Len() > answerBytesMax {
		return nil, fmt.Errorf("its answer is longer than %d MiB", answerBytesMax>>20)
	}
	return text.Bytes(), err
}

// readAnswer returns a node's refusal, or else an error if this is no answer of a node.
func (r *request) readAnswer(status int, text []byte) (*Error, error) {
	// The response may be a proxy's page, or a copy of the answer to another request.
	has := func(word string) bool { return hasString(text, word) }
	isOwn := has(r.key) && (r.sequence == 0 || hasSequence(text, r.sequence))
	switch {
	case status == http.StatusAccepted && isOwn && has("queued"):
		r.isQueued = true
		return nil, nil
	case status == http.StatusOK && isOwn && has(r.expects):
		if r.answer == nil {
			return nil, nil
		}
		if err := unmarshal(text, r.answer); err != nil || !r.cancelsSequences {
			return nil, err
		}
		return r.answer.(*cancellations).fault(), nil
	}
	var failed struct{ Error refusal }
	if json.Unmarshal(text, &failed) == nil && failed.Error.Outcome != "" &&
		(isOwn || (failed.Error.RequestID == "" && failed.Error.Sequence == 0)) {
		if r.sequence > 0 || r.cancelsSequences {
			return failed.Error.toSequenceError(), nil
		}
		return failed.Error.toError(), nil
	}
	return nil, fmt.Errorf("the response with status %d is not a node's answer", status)
}

func explain(err error) *Error {
	switch {
	case err == errOtherCluster || err == errTooOld:
		return newError("NO_QUORUM", "%v", err).wrapping(err)
	case strings.Contains(err.Error(), "x509: "):
		const advice = "check the CA and the endpoint's host name"
		failure := newError("NO_QUORUM", "its TLS certificate is not trusted (%v); %s", err, advice)
		return failure.wrapping(ErrTLS)
	case strings.Contains(err.Error(), "tls: "):
		return newError("NO_QUORUM", "TLS failed (%v); check that this port serves https", err).
			wrapping(ErrTLS)
	case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		strings.Contains(err.Error(), "malformed HTTP"):
		return newError(
			"NO_QUORUM", "the connection ended without an HTTP response; is this an HTTP port?",
		)
	}
	return newError("NO_QUORUM", "%v", err)
}
