// Host names while DNS is slow or down, an address that hangs, and a dropped connection.

package holdfast

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

type answer = func() ([]string, error)

func giving(addresses ...string) answer { return func() ([]string, error) { return addresses, nil } }

// named returns a function that makes one call by a host name, on a new connection, with DNS doing as told.
func named(t *testing.T, node *fakeNode) func(time.Duration, answer) error {
	endpoint := strings.Replace(node.URL, "127.0.0.1", "locks.test", 1)
	var current atomic.Value
	client := new(transport)
	client.closed = context.Background()
	wantError(t, client.start(Config{Endpoints: []string{endpoint}, Timeout: 10 * time.Minute}), nil)
	client.nameOf(endpoint).resolve = func(context.Context, string) ([]string, error) {
		return current.Load().(answer)()
	}
	t.Cleanup(client.interrupt)
	return func(timeout time.Duration, dns answer) error {
		current.Store(dns)
		client.pool.dropIdle()
		r := mapRequest(new(shardMap))
		r.timeout = timeout
		return client.call(context.Background(), r)
	}
}

func hanging(t *testing.T, lookups *atomic.Int32) answer {
	ended := make(chan struct{})
	t.Cleanup(func() { close(ended) })
	return func() ([]string, error) {
		lookups.Add(1)
		<-ended
		return nil, errors.New("scripted")
	}
}

func TestTheLastGoodAnswerStandsInForALookupThatFailsOrHangs(t *testing.T) {
	node, _ := start(t)
	call, lookups := named(t, node), new(atomic.Int32)
	failing := func() ([]string, error) { return nil, errors.New("scripted") }
	for _, dns := range []answer{giving("127.0.0.1"), failing, hanging(t, lookups), hanging(t, lookups)} {
		wantError(t, call(0, dns), nil)
	}
	if lookups.Load() > 1 {
		t.Error("the second attempt did not join the lookup of the first")
	}
}

func TestAChangedRecordIsFollowed(t *testing.T) {
	node, _ := start(t)
	call := named(t, node)
	wantError(t, call(300*time.Millisecond, giving("127.0.0.2")), ErrUnavailable)
	wantError(t, call(0, giving("127.0.0.1")), nil)
}

func TestAnErrorNamesDNS(t *testing.T) {
	node, _ := start(t)
	err := named(t, node)(time.Second, hanging(t, new(atomic.Int32)))
	if err == nil || !strings.Contains(err.Error(), "DNS does not answer") {
		t.Error("the error is", err)
	}
}

func TestAnAddressThatHangsHidesNoOther(t *testing.T) {
	node, _ := start(t)
	hung, err := net.Listen("tcp", strings.Replace(node.Listener.Addr().String(), "127.0.0.1", "127.0.0.2", 1))
	wantError(t, err, nil)
	defer hung.Close()
	wantError(t, named(t, node)(2*time.Minute, giving("127.0.0.2", "127.0.0.1")), nil)
}

func TestACallLeavesAConnectionThatANATHasDropped(t *testing.T) {
	node, client := start(t)
	var dropped atomic.Value
	node.scripts.Store("/v1/shards", func(r *http.Request) object {
		if dropped.CompareAndSwap(nil, r.RemoteAddr); dropped.Load() == r.RemoteAddr {
			return silence(r)
		}
		return nil
	})
	_, err := client.Shards(context.Background())
	wantError(t, err, nil)
}
