// The current token and TLS settings. While their files are half replaced, the former ones stay.

package holdfast

import (
	"context"
	"crypto/tls"
	"os"
	"sync"
	"sync/atomic"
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
		} else if r.failures == 0 {
			isDue = true // The load names the error.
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
	config    *Config
	tokenFile reloaded[string]
	tlsFiles  reloaded[*tls.Config]
	token     source[string]
	tls       source[*tls.Config]

	certificate source[*tls.Certificate]
	// The context of GetClientCertificate ends with its handshake, so a slow call delivers only if
	// the handshake waits for it. The next one does so after a bounded one has led to a failure.
	boundedHandshakes atomic.Int64
	needsCertificate  atomic.Bool
}

func (c *credentials) start(config *Config, log *queuedLog) error {
	c.config = config
	c.tokenFile.files, c.tokenFile.load = []string{config.TokenFile}, config.loadToken
	c.tlsFiles.files = []string{config.CAFile, config.CertFile, config.KeyFile}
	c.tlsFiles.load = config.loadTLS
	c.token = source[string]{what: "token", timeout: config.Timeout, log: log}
	c.tls = source[*tls.Config]{what: "TLS files", timeout: config.Timeout, log: log}
	base, err := c.tls.get(false, c.tlsFiles.get)
	if err != nil {
		return err
	}
	if ask := base.GetClientCertificate; ask != nil && config.TLS != nil {
		c.certificate = source[*tls.Certificate]{
			what: "certificate", timeout: config.Timeout, log: log,
		}
		base.GetClientCertificate = func(r *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			isBounded := isBackground(r.Context()) && !c.needsCertificate.Swap(false)
			if isBounded {
				c.boundedHandshakes.Add(1)
			}
			return c.certificate.get(isBounded, func() (*tls.Certificate, error) { return ask(r) })
		}
	}
	_, err = c.token.get(false, c.tokenFile.get)
	return err
}

// ask calls TokenFunc, which gets less time if there is a token to fall back on.
func (c *credentials) ask(ctx context.Context) (string, error) {
	limit := c.config.Timeout
	if c.token.last() != "" {
		limit = tokenFuncTime
	}
	if isBackground(ctx) {
		ctx = context.Background() // The call may outlast its request.
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	token, err := c.config.TokenFunc(ctx)
	if err != nil {
		return "", err
	}
	return checkToken(token, "TokenFunc")
}

// credential is what one attempt presents, or why it cannot.
type credential struct {
	token string
	tls   *tls.Config
	fault *Error
}

// current fails only if TokenFunc has never given a token.
func (c *credentials) current(ctx context.Context) credential {
	token, config, err := c.token.last(), c.tls.last(), error(nil)
	if c.config.CAFile != "" || c.config.CertFile != "" {
		config, _ = c.tls.get(isBackground(ctx), c.tlsFiles.get)
	}
	if c.config.TokenFile != "" {
		token, _ = c.token.get(isBackground(ctx), c.tokenFile.get)
	} else if c.config.TokenFunc != nil {
		token, err = c.token.get(isBackground(ctx), func() (string, error) { return c.ask(ctx) })
	}
	if err != nil {
		failure := refusal{
			Code: "UNAUTHENTICATED", Message: "TokenFunc failed: " + err.Error(), Outcome: "none",
		}
		return credential{fault: failure.toError()}
	}
	return credential{token: token, tls: config}
}
