// The current token and TLS settings. While their files are half replaced, the former ones stay.

package holdfast

import (
	"context"
	"crypto/tls"
	"os"
	"sync"
	"time"
)

const (
	reloadTime    = time.Second // Files that stay unusable are read again this often.
	tokenFuncTime = 500 * time.Millisecond
)

// reloaded is a value that is made from files.
type reloaded[T any] struct {
	files []string
	load  func() (T, error)

	mu       sync.Mutex
	value    T
	versions map[string]os.FileInfo
	failures int
	retryAt  instant
}

// get returns the last good value, and the error of a reload that has just failed.
func (r *reloaded[T]) get() (T, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	// A read can fail although the file is sound, for example when descriptors run out.
	isDue := r.versions == nil || (r.failures > 0 && now() >= r.retryAt)
	if r.versions == nil {
		r.versions = map[string]os.FileInfo{}
	}
	for _, file := range r.files {
		if file == "" {
			continue
		}
		if is, err := os.Stat(file); err == nil {
			was := r.versions[file]
			isDue = isDue || !os.SameFile(was, is) || was.Size() != is.Size() ||
				!was.ModTime().Equal(is.ModTime())
			r.versions[file] = is
		}
	}
	if !isDue {
		return r.value, nil
	}
	value, err := r.load()
	if err == nil {
		r.value, r.failures = value, 0
		return value, nil
	}
	r.failures++
	if r.failures > 1 {
		r.retryAt = now() + reloadTime
	}
	return r.value, err
}

type credentials struct {
	config *Config
	log    *queuedLog
	token  reloaded[string]
	tls    reloaded[*tls.Config]

	mu        sync.Mutex
	lastToken string // This is the last result of TokenFunc.
}

func (c *credentials) start(config *Config, log *queuedLog) error {
	c.config, c.log = config, log
	c.token.files, c.token.load = []string{config.TokenFile}, config.loadToken
	c.tls.files = []string{config.CAFile, config.CertFile, config.KeyFile}
	c.tls.load = config.loadTLS
	if _, err := c.tls.get(); err != nil {
		return err
	}
	_, err := c.token.get()
	return err
}

// ask calls TokenFunc. If there is a token to fall back on, a silent provider must not stop a
// renewal.
func (c *credentials) ask(ctx context.Context) (string, error) {
	limit := c.config.Timeout
	c.mu.Lock()
	if c.lastToken != "" {
		limit = tokenFuncTime
	}
	c.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return c.config.TokenFunc(ctx)
}

// current fails only if TokenFunc has never given a token.
func (c *credentials) current(ctx context.Context) (string, *tls.Config, *Error) {
	config, tlsErr := c.tls.get()
	token, err := c.token.get()
	if c.config.TokenFunc != nil {
		if token, err = c.ask(ctx); err == nil {
			token, err = checkToken(token, "TokenFunc")
		}
		c.mu.Lock()
		if err == nil {
			c.lastToken = token
		}
		token = c.lastToken
		c.mu.Unlock()
		if token == "" {
			failure := refusal{
				Code: "UNAUTHENTICATED", Message: "TokenFunc failed: " + err.Error(),
				Outcome: "none",
			}
			return "", nil, failure.toError()
		}
	}
	for _, err := range []error{tlsErr, err} {
		if err != nil && ctx.Err() == nil {
			c.log.warn("a credential cannot be reloaded, so the former one stays", "error", err)
		}
	}
	return token, config, nil
}
