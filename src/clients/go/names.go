// Connects to a host name, also while DNS is down or one of the name's addresses hangs.
//
// Every new connection looks its name up. If that fails or is slow, it uses the last good answer.
// A lookup outlives the attempt that started it, and later attempts join it.
//
// An address that DNS has not confirmed may be another cluster's by now. It is dialled only to
// check the node, and the connection carries no call unless the node belongs to the client's
// deployment.

package holdfast

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sort"
	"sync"
	"time"
)

const (
	// After this time the last good answer is used.
	lookupSlowTime = 300 * time.Millisecond
	// After this time without a connection, the next address is dialled too (RFC 8305 §5).
	nextAddressTime = 250 * time.Millisecond
)

// Where no node can be checked, the answer of a slow lookup counts as confirmed for this long.
var lateAnswerTime = 10 * time.Second

// hostName is what the client knows of the host of one endpoint.
type hostName struct {
	resolve  func(ctx context.Context, host string) ([]string, error)
	canCheck func() bool // Without a check, only addresses that DNS confirms are used.

	mu        sync.Mutex
	addresses []string // This is the last good answer.
	// These addresses have failed since they last answered, the latest last.
	silent    []string
	preferred string        // This address has answered a ping while another was silent.
	fault     string        // This says why the answer may be out of date.
	lookup    chan struct{} // It is closed when the running lookup ends, and nil without one.
	slowAt    instant
	lateUntil instant // The answer of a slow lookup counts as confirmed until this time.
}

// dial returns a connection to the first address that accepts one, and that address.
func (n *hostName) dial(ctx context.Context, hostPort string) (net.Conn, string, error) {
	host, port, err := net.SplitHostPort(hostPort)
	if err != nil {
		return nil, "", err
	}
	addresses, err := n.find(ctx, host)
	if err != nil {
		return nil, "", err
	}
	type result struct {
		conn    net.Conn
		address string
		err     error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results, isOver := make(chan result), make(chan struct{})
	defer close(isOver)
	attempt := func(address string) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(address, port))
		select {
		case results <- result{conn, address, err}:
		case <-isOver:
			if err == nil {
				conn.Close()
			}
		}
	}
	for started, failed := 0, 0; failed < len(addresses); {
		var next <-chan time.Time
		if started < len(addresses) {
			go attempt(addresses[started])
			started, next = started+1, time.After(nextAddressTime)
		}
		select {
		case <-next:
		case got := <-results:
			if got.err == nil {
				return got.conn, got.address, nil
			}
			n.note(got.address, true)
			failed++
			if err == nil {
				err = got.err
			}
		}
	}
	return nil, "", err
}

// find returns the addresses in the order in which to try them.
func (n *hostName) find(ctx context.Context, host string) ([]string, error) {
	canCheck := n.canCheck()
	check, _ := ctx.Value(nodeCheckKey{}).(*nodeCheck)
	if canCheck && check == nil {
		return nil, errUnchecked
	} else if net.ParseIP(host) != nil {
		return []string{host}, nil
	}
	isConfirmed := n.confirm(ctx, host, canCheck)
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.addresses) == 0 || (!isConfirmed && !canCheck) {
		return nil, errors.New("the host name has no address")
	} else if !isConfirmed && check.hasPassed.Load() {
		// A proxy may close each connection after one answer. The call then gets a new one, and
		// relies on its header, but only at an address that DNS confirms.
		return nil, errUnchecked
	} else if !isConfirmed {
		check.isInQuestion.Store(true)
	}
	return n.orderedLocked(), nil
}

func (n *hostName) orderedLocked() []string {
	rank := func(address string) int {
		if at := indexOf(n.silent, address); at >= 0 || address != n.preferred {
			return at
		}
		return -2
	}
	addresses := append([]string(nil), n.addresses...)
	sort.SliceStable(addresses, func(a, b int) bool {
		return rank(addresses[a]) < rank(addresses[b])
	})
	return addresses
}

// choices returns the known addresses in order if there are several, and otherwise only "".
func (n *hostName) choices() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.addresses) < 2 {
		return []string{""}
	}
	return n.orderedLocked()
}

func (n *hostName) prefer(address string) {
	n.note(address, false)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.preferred = address
}

// confirm looks the name up, and returns true if DNS has answered in time.
func (n *hostName) confirm(ctx context.Context, host string, canCheck bool) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !canCheck && now() < n.lateUntil {
		return true
	}
	if n.lookup == nil {
		n.lookup, n.slowAt = make(chan struct{}), now()+lookupSlowTime
		go n.lookUp(host)
	}
	lookup, until := n.lookup, forever
	if canCheck && len(n.addresses) > 0 {
		until = n.slowAt
	}
	n.mu.Unlock()
	hasEnded := await(ctx, ctx, lookup, until)
	n.mu.Lock()
	return hasEnded && n.fault == ""
}

func (n *hostName) lookUp(host string) {
	addresses, err := n.resolve(context.Background(), host)
	n.mu.Lock()
	defer n.mu.Unlock()
	if err == nil {
		n.addresses, n.fault = addresses, ""
		if now() > n.slowAt {
			n.lateUntil = now() + lateAnswerTime
		}
	} else {
		n.fault = fmt.Sprint("the DNS lookup failed: ", err)
	}
	close(n.lookup)
	n.lookup = nil
}

// note records whether an address has answered.
func (n *hostName) note(address string, isSilent bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	var silent []string
	for _, each := range n.silent {
		if each != address && indexOf(n.addresses, each) >= 0 {
			silent = append(silent, each)
		}
	}
	n.silent = silent
	if isSilent && indexOf(n.addresses, address) >= 0 {
		n.silent = append(silent, address)
	}
}

// hasUntried is true if some of the addresses have failed, but not all.
func (n *hostName) hasUntried() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.silent) > 0 && len(n.silent) < len(n.addresses)
}

// explain adds the state of DNS to the reason why no connection was made.
func (n *hostName) explain(e *Error) *Error {
	n.mu.Lock()
	defer n.mu.Unlock()
	fault := n.fault
	if n.lookup != nil && (now() >= n.slowAt || len(n.addresses) == 0) {
		fault = "DNS does not answer"
	}
	if fault != "" && len(n.addresses) > 0 && n.canCheck() {
		fault += ", so its last known address was used"
	}
	if fault != "" {
		e.Message += " (" + fault + ")"
	}
	return e
}
