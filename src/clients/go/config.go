// A client's endpoints and credentials, from its Config and the environment.

package holdfast

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// By default, a node's HTTP port is this far above its client port.
const httpPortOffset = 100

// UTF-16 has a zero byte on each side of an ASCII character, with or without a mark.
var utf16Text = regexp.MustCompile(`\x00[\t-~]\x00`)

// Config says how to reach a cluster. Empty fields come from the HOLDFAST_ variables, and files are
// read again when they change.
type Config struct {
	// Endpoints are the HTTP addresses of the nodes, such as "https://10.0.0.1:7501". A URL may
	// have a path prefix. "HOST:PORT" uses TLS if a CA or certificate is configured. The default is
	// HOLDFAST_HTTP_ENDPOINTS, or else HOLDFAST_ENDPOINTS with 100 added to each port.
	Endpoints []string
	// Timeout is how long a call tries to reach the cluster, besides its wait. The default is 10 s.
	Timeout time.Duration
	// DrainTimeout is how long Close lets holders finish before their leases are lost. It is at
	// most 24 h, and 0 by default.
	DrainTimeout time.Duration
	// Token is a bearer token, and TokenFile a file that has one. The default is
	// HOLDFAST_AUTH_TOKEN.
	Token, TokenFile string
	// CAFile has the CAs to trust. The default is HOLDFAST_TLS_CA, or else the system's.
	CAFile string
	// CertFile and KeyFile are a client certificate and its key. The defaults are HOLDFAST_TLS_CERT
	// and HOLDFAST_TLS_KEY.
	CertFile, KeyFile string
	// AllowPlaintextToken sends the token without TLS even beyond loopback.
	AllowPlaintextToken bool
	// TokenFunc gives the token of each request, so it should cache it. It must return when ctx
	// ends, which is after half a second if there is an earlier token to use instead.
	TokenFunc func(ctx context.Context) (string, error)
	// TLS has your own settings, in place of the three files. Its callbacks must not block, except
	// for GetClientCertificate.
	TLS *tls.Config
	// Logger gets outages, failed renewals and lost leases as warnings, and failed attempts at the
	// debug level. By default, warnings go to the standard logger. NoLogger silences them.
	Logger Logger
	// OnActivity hears of acquires, releases, renewals and losses, from any goroutine. It must not
	// block.
	OnActivity func(Activity)
	// Sequences numbers the acquires, so that the nodes need not store their results for a minute.
	// That is faster, and freeResultsMax no longer bounds their rate. Leave it off if a running
	// process may be copied, as by a snapshot of its machine: both copies could hold one lease.
	Sequences bool
	// IgnoreEnvironment reads no HOLDFAST_ variable.
	IgnoreEnvironment bool
}

// String leaves out the token, so that a Config can be logged.
func (c Config) String() string {
	type fields Config
	if c.Token != "" {
		c.Token = "(hidden)"
	}
	return fmt.Sprintf("%+v", fields(c))
}

// resolve fills in the defaults, and makes the endpoints URLs and the paths absolute.
func (c *Config) resolve() (err error) {
	if c.Timeout == 0 {
		c.Timeout = 10 * time.Second
	}
	if c.CAFile == "" && c.TLS == nil {
		c.CAFile = c.variable("HOLDFAST_TLS_CA")
	}
	// Credentials come from one source, so that a variable cannot change the principal.
	if !c.hasToken() && c.CertFile+c.KeyFile == "" && c.TLS == nil {
		c.Token = c.variable("HOLDFAST_AUTH_TOKEN")
		c.CertFile, c.KeyFile = c.variable("HOLDFAST_TLS_CERT"), c.variable("HOLDFAST_TLS_KEY")
	}
	switch {
	case c.Timeout < time.Millisecond || c.Timeout > day:
		return badRequest("Timeout is %v; give 1ms to 24h, such as 10*time.Second", c.Timeout)
	case c.DrainTimeout != 0 && (c.DrainTimeout < time.Millisecond || c.DrainTimeout > day):
		return badRequest(
			"DrainTimeout is %v; give 0, or 1ms to 24h, such as 20*time.Second", c.DrainTimeout,
		)
	case c.Token != "" && c.TokenFile != "":
		return badRequest("give either Token or TokenFile")
	case c.TokenFunc != nil && c.Token+c.TokenFile != "":
		return badRequest("give TokenFunc without Token and TokenFile")
	case c.TLS != nil && c.CAFile+c.CertFile+c.KeyFile != "":
		return badRequest("give either TLS or CAFile, CertFile and KeyFile")
	case (c.CertFile == "") != (c.KeyFile == ""):
		return badRequest("a client certificate needs both CertFile and KeyFile")
	case strings.Contains(c.CAFile+c.CertFile+c.KeyFile, "-----BEGIN"):
		return badRequest("CAFile, CertFile and KeyFile are paths, and not the files' content")
	}
	for _, file := range []*string{&c.TokenFile, &c.CAFile, &c.CertFile, &c.KeyFile} {
		if absolute, err := filepath.Abs(*file); *file != "" && err == nil {
			*file = absolute
		}
	}
	return c.resolveEndpoints()
}

func (c *Config) variable(name string) string {
	if c.IgnoreEnvironment {
		return ""
	}
	return os.Getenv(name)
}

func (c *Config) hasToken() bool { return c.Token+c.TokenFile != "" || c.TokenFunc != nil }

func (c *Config) needsTLS() bool { return c.CAFile+c.CertFile != "" || c.TLS != nil }

// canChange says whether a credential that the cluster refuses may be replaced.
func (c *Config) canChange() bool {
	return c.TokenFile+c.CertFile != "" || c.TokenFunc != nil ||
		(c.TLS != nil && c.TLS.GetClientCertificate != nil)
}

func (c *Config) resolveEndpoints() error {
	split := func(list string) []string {
		return strings.Fields(strings.ReplaceAll(list, ",", " "))
	}
	given, offset := c.Endpoints, 0
	if len(given) == 0 {
		given = split(c.variable("HOLDFAST_HTTP_ENDPOINTS"))
	}
	if len(given) == 0 {
		given, offset = split(c.variable("HOLDFAST_ENDPOINTS")), httpPortOffset
	}
	if len(given) == 0 {
		return badRequest("give the nodes' HTTP endpoints, or set HOLDFAST_ENDPOINTS")
	}
	var err error
	c.Endpoints, err = c.urls(given, c.needsTLS(), offset)
	return err
}

// urls checks endpoints and removes duplicates. The last two arguments apply to a bare HOST:PORT.
func (c *Config) urls(given []string, isTLS bool, portOffset int) (all []string, _ error) {
	for _, each := range given {
		if strings.Contains(each, "@") {
			return nil, badRequest("an endpoint must not contain credentials; give a token instead")
		}
		u := parseEndpoint(each, isTLS, portOffset)
		if u == nil {
			return nil, badRequest("the endpoint %q is not like http://10.0.0.1:7501", each)
		}
		if u.Scheme == "http" && c.needsTLS() {
			return nil, badRequest("a CA or certificate is configured, so %s must use https", u)
		}
		isLoopback := u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback()
		if u.Scheme == "http" && !isLoopback && c.hasToken() && !c.AllowPlaintextToken {
			return nil, badRequest(
				"the token would go to %s in plain text; use https, or set AllowPlaintextToken", u,
			)
		}
		if text := strings.TrimRight(u.String(), "/"); indexOf(all, text) < 0 {
			all = append(all, text)
		}
	}
	return all, nil
}

func parseEndpoint(text string, isTLS bool, portOffset int) *url.URL {
	isBare := !strings.Contains(text, "://")
	if isBare {
		text = map[bool]string{false: "http://", true: "https://"}[isTLS] + text
	}
	u, err := url.Parse(text)
	if err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Hostname() == "" ||
		strings.ContainsAny(text, "?#, ") {
		return nil
	}
	port, _ := strconv.Atoi(u.Port())
	if (isBare || u.Port() != "") && (port < 1 || port > 65535) {
		return nil
	}
	if isBare {
		u.Host = net.JoinHostPort(u.Hostname(), strconv.Itoa(port+portOffset))
	}
	return u
}

func (c *Config) loadToken() (string, error) {
	if c.Token != "" {
		return checkToken(c.Token, "Token")
	} else if c.TokenFile == "" {
		return "", nil
	}
	content, err := readText(c.TokenFile)
	if err != nil {
		return "", badRequest("cannot read the token: %v", err).wrapping(err)
	}
	return checkToken(string(content), strconv.Quote(c.TokenFile))
}

func checkToken(token, source string) (string, error) {
	token = strings.TrimSpace(token)
	if token == "" ||
		strings.IndexFunc(token, func(r rune) bool { return r < '!' || r > '~' }) >= 0 {
		return "", badRequest(
			"the token from %s is empty, or not one word of printable ASCII", source,
		)
	}
	return token, nil
}

func (c *Config) loadTLS() (*tls.Config, error) {
	if c.TLS != nil {
		config := c.TLS.Clone()
		config.NextProtos = nil // A node speaks only HTTP/1.1.
		return config, nil
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if c.CAFile != "" {
		pem, err := readText(c.CAFile)
		if err != nil {
			return nil, badRequest("cannot read the CA: %v", err).wrapping(err)
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, badRequest("the CA file %q has no certificate in PEM format", c.CAFile)
		}
	}
	if c.CertFile != "" {
		pair, err := c.loadPair()
		if err != nil {
			return nil, badRequest("cannot use %q with %q: %v", c.CertFile, c.KeyFile, err).
				wrapping(err)
		}
		// Go would silently leave out a certificate whose CA the node does not name.
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &pair, nil
		}
	}
	return config, nil
}

func (c *Config) loadPair() (tls.Certificate, error) {
	cert, err := readText(c.CertFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := readText(c.KeyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}

// readText removes byte order marks, of which a bundle may have several.
func readText(file string) ([]byte, error) {
	const bytesMax = 4 << 20 // The path may be that of a dump.
	source, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer source.Close()
	content, err := io.ReadAll(io.LimitReader(source, bytesMax+1))
	if len(content) > bytesMax {
		return nil, fmt.Errorf("%s is larger than %d MiB", file, bytesMax>>20)
	} else if utf16Text.Match(content) {
		return nil, fmt.Errorf("%s is UTF-16; save it as UTF-8", file)
	}
	return bytes.ReplaceAll(content, []byte("\ufeff"), nil), err
}

func indexOf[T comparable](list []T, text T) int {
	for at, each := range list {
		if each == text {
			return at
		}
	}
	return -1
}
