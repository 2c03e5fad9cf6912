// The client's connections. It keeps them itself, because an http.Transport has no bound for all
// hosts together.

package holdfast

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// connection is a transport that has at most one connection, to one endpoint.
type connection struct {
	*http.Transport
	endpoint string
	tls      *tls.Config
	address  *atomic.Value         // This string is the address that was dialled last.
	peer     *atomic.Pointer[peer] // This node has answered its check.
}

type pool struct {
	timeout time.Duration
	size    func() int // Idle connections are closed while the pool has more than this in all.

	mu   sync.Mutex
	idle []connection
	busy int
}

// take returns a connection, which the caller must give back.
func (p *pool) take(endpoint string, name *hostName, config *tls.Config) connection {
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
	return newConnection(place{endpoint: endpoint}, name, config, p.timeout)
}

// newConnection dials at its first request. Without an address, any of the name's will do.
func newConnection(to place, name *hostName, config *tls.Config, timeout time.Duration) connection {
	address := new(atomic.Value)
	dial := func(ctx context.Context, _, hostPort string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		if _, port, _ := net.SplitHostPort(hostPort); to.address != "" {
			hostPort = net.JoinHostPort(to.address, port)
		}
		address.Store("")
		conn, reached, err := name.dial(ctx, hostPort)
		address.Store(reached)
		return conn, err
	}
	transport := &http.Transport{
		DialContext:         dial,
		TLSClientConfig:     config,
		TLSHandshakeTimeout: timeout,
		MaxConnsPerHost:     1,
		WriteBufferSize:     16 << 10, // A usual batch then takes one write.
		// A firewall may drop a connection that is idle for longer.
		IdleConnTimeout:    30 * time.Second,
		DisableCompression: true,
	}
	return connection{transport, to.endpoint, config, address, new(atomic.Pointer[peer])}
}

func (p *pool) give(c connection, isReusable bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.busy--
	if isReusable {
		p.idle = append(p.idle, c)
		p.trimLocked(p.size() - p.busy)
	} else {
		c.CloseIdleConnections()
	}
}

// adopt adds an idle connection. Its first call checks it.
func (p *pool) adopt(c connection) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = append(p.idle, c)
}

// dropIdle closes the idle connections. The fault of a silent connection may have hit them too.
func (p *pool) dropIdle() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.trimLocked(0)
}

// dropOthers closes the idle connections to these endpoints, except to one of them.
func (p *pool) dropOthers(endpoints []string, except string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	kept := p.idle[:0]
	for _, c := range p.idle {
		if c.endpoint == except || indexOf(endpoints, c.endpoint) < 0 {
			kept = append(kept, c)
		} else {
			c.CloseIdleConnections()
		}
	}
	p.idle = kept
}

func (p *pool) trimLocked(keep int) {
	for ; len(p.idle) > greater(keep, 0); p.idle = p.idle[1:] {
		p.idle[0].CloseIdleConnections()
	}
}
