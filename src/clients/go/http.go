// Sends one request to one node, with the current credentials.

package holdfast

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const eventStream = "text/event-stream"

type request struct {
	method, path  string
	query         url.Values
	body, answer  any
	expects       string // The answer must have this JSON member, unless this is eventStream.
	key           string // key is the request id in the body, if there is one.
	shard, secret string
	timeout       time.Duration // A timeout of 0 selects that of the Config.
	waitUntil     instant
	once          bool // With once, no node is tried twice.

	sentAt    instant // The last attempt was sent at this time.
	isInDoubt bool    // An attempt was sent whose result is unknown.
	header    http.Header
	stream    io.Reader
	endStream func()
}

// connections has the credentials, and the pool of the connections that were made with them.
type connections struct {
	config  Config
	closed  context.Context
	answers atomic.Int64

	mu       sync.Mutex
	versions [4]os.FileInfo
	token    string
	pool     *http.Transport
	attempts map[*request]func() // Each function interrupts its attempt.
}

// reload reads the files if one has changed. While they are half replaced, the former ones stay.
func (c *connections) reload() error {
	isChanged := c.pool == nil
	for at, file := range []string{c.config.TokenFile, c.config.CAFile, c.config.CertFile, c.config.KeyFile} {
		if file == "" {
			continue
		}
		if is, err := os.Stat(file); err == nil {
			was := c.versions[at]
			isChanged = isChanged || !os.SameFile(was, is) || was.Size() != is.Size() || !was.ModTime().Equal(is.ModTime())
			c.versions[at] = is
		}
	}
	if !isChanged {
		return nil
	}
	token, tokenErr := c.config.loadToken()
	if tokenErr == nil {
		c.token = token
	}
	config, err := c.config.loadTLS()
	if err != nil {
		return err
	}
	if c.pool != nil {
		c.pool.CloseIdleConnections()
	}
	c.pool = &http.Transport{
		DialContext:         (&net.Dialer{Timeout: c.config.Timeout}).DialContext,
		TLSClientConfig:     config,
		TLSHandshakeTimeout: c.config.Timeout,
		MaxIdleConnsPerHost: 128,
		IdleConnTimeout:     30 * time.Second,
		DisableCompression:  true,
	}
	return tokenErr
}

// interrupt ends all attempts and streams that are under way, and closes the idle connections.
func (c *connections) interrupt() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, cancel := range c.attempts {
		cancel()
	}
	c.pool.CloseIdleConnections()
}

// closingKey marks the context of the requests that a closed client may still send.
type closingKey struct{}

func (c *connections) isRefused(ctx context.Context) bool {
	return c.closed.Err() != nil && ctx.Value(closingKey{}) == nil
}

// send makes one attempt. If it opens a stream, the caller must call r.endStream.
func (c *connections) send(ctx context.Context, endpoint string, r *request, timeout time.Duration) *Error {
	ctx, cancel := context.WithCancel(ctx)
	defer time.AfterFunc(timeout, cancel).Stop()
	c.mu.Lock()
	_ = c.reload()
	pool, token := c.pool, c.token
	c.attempts[r] = cancel
	c.mu.Unlock()
	if c.isRefused(ctx) {
		cancel()
	}
	r.endStream = func() {
		cancel()
		c.mu.Lock()
		defer c.mu.Unlock()
		if delete(c.attempts, r); pool != c.pool {
			pool.CloseIdleConnections()
		}
	}
	answers := c.answers.Load()
	var isSent atomic.Bool
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { isSent.Store(true) }}
	fault := explain(exchange(httptrace.WithClientTrace(ctx, trace), pool, endpoint, token, r))
	if isSent.Load() && r.method != http.MethodGet && (fault == nil || fault.refusal.Outcome != "none") {
		r.isInDoubt = true
	}
	if fault == nil || fault.refusal.Code != "" {
		c.answers.Add(1)
	} else if c.answers.Load() == answers {
		pool.CloseIdleConnections() // The idle connections may be dead too.
	}
	if r.stream == nil {
		r.endStream()
	}
	return fault
}

func exchange(ctx context.Context, pool *http.Transport, endpoint, token string, r *request) error {
	var body bytes.Buffer
	if r.body != nil {
		encoder := json.NewEncoder(&body)
		encoder.SetEscapeHTML(false)
		if err := encoder.Encode(r.body); err != nil {
			return err
		}
	}
	sent, err := http.NewRequestWithContext(ctx, r.method, endpoint+r.path, &body)
	if err != nil {
		return err
	}
	sent.URL.RawQuery = r.query.Encode()
	sent.Header.Set("Content-Type", "application/json")
	if token != "" {
		sent.Header.Set("Authorization", "Bearer "+token)
	}
	if r.secret != "" {
		sent.Header.Set("Holdfast-Session-Secret", r.secret)
	}
	r.sentAt = now()
	response, err := pool.RoundTrip(sent)
	if err != nil {
		return err
	}
	r.header = response.Header
	if r.expects == eventStream && strings.HasPrefix(r.header.Get("Content-Type"), eventStream) {
		r.stream = response.Body
		return nil
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	// The response may be a proxy's page, or a copy of the answer to another request.
	has := func(word string) bool { return word == "" || bytes.Contains(text, []byte(`"`+word+`"`)) }
	var failed struct{ Error refusal }
	switch {
	case response.StatusCode == http.StatusOK && has(r.expects) && has(r.key):
		if r.answer == nil {
			return nil
		}
		return json.Unmarshal(text, r.answer)
	case json.Unmarshal(text, &failed) == nil && failed.Error.Outcome != "" && (failed.Error.RequestID == "" || has(r.key)):
		return failed.Error.toError()
	}
	pool.CloseIdleConnections()
	return newError("NO_QUORUM", "the response with status %d is not a node's answer", response.StatusCode)
}

func explain(err error) (fault *Error) {
	switch {
	case err == nil || errors.As(err, &fault):
		return fault
	case errors.Is(err, context.Canceled):
		return newError("NO_QUORUM", "it did not answer in time")
	case strings.Contains(err.Error(), "x509: "):
		return newError("NO_QUORUM", "its TLS certificate is not trusted (%v); check the CA and the endpoint's host name", err).wrapping(ErrTLS)
	case strings.Contains(err.Error(), "tls: "):
		return newError("NO_QUORUM", "TLS failed (%v); check that this port serves https", err).wrapping(ErrTLS)
	case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || strings.Contains(err.Error(), "malformed HTTP"):
		return newError("NO_QUORUM", "the connection ended without an HTTP response; is this an HTTP port?")
	}
	return newError("NO_QUORUM", "%v", err)
}
