// The client's connections. It keeps them itself, because an http.Transport has no bound for all hosts together.

package holdfast

import (
	"crypto/tls"
	"net"
	"net/http"
	"sync"
	"time"
)

// connection is a transport that has at most one connection, to one endpoint.
type connection struct {
	*http.Transport
	endpoint string
	tls      *tls.Config
}

type pool struct {
	timeout time.Duration
	size    func() int // Idle connections are closed while the pool has more than this in all.

	mu   sync.Mutex
	idle []connection
	busy int
}

// take returns a connection, which the caller must give back.
func (p *pool) take(endpoint string, config *tls.Config) connection {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.busy++
	for at := len(p.idle) - 1; at >= 0; at-- {
		if c := p.idle[at]; c.endpoint == endpoint && c.tls == config {
			p.idle = append(p.idle[:at], p.idle[at+1:]...)
			return c
		}
	}
	p.trimLocked(p.size() - p.busy)
	return connection{endpoint: endpoint, tls: config, Transport: &http.Transport{
		DialContext:         (&net.Dialer{Timeout: p.timeout}).DialContext,
		TLSClientConfig:     config,
		TLSHandshakeTimeout: p.timeout,
		MaxConnsPerHost:     1,
		IdleConnTimeout:     30 * time.Second, // A firewall may drop a connection that is idle for longer.
		DisableCompression:  true,
	}}
}

func (p *pool) give(c connection, isReusable bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.busy--; isReusable {
		p.idle = append(p.idle, c)
		p.trimLocked(p.size() - p.busy)
	} else {
		c.CloseIdleConnections()
	}
}

// dropIdle closes the idle connections. The fault of a silent connection may have hit them too.
func (p *pool) dropIdle() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.trimLocked(0)
}

func (p *pool) trimLocked(keep int) {
	for ; len(p.idle) > greater(keep, 0); p.idle = p.idle[1:] {
		p.idle[0].CloseIdleConnections()
	}
}
