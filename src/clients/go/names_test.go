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

func giving(addresses ...string) answer {
	return func() ([]string, error) { return addresses, nil }
}

func failing() ([]string, error) { return nil, errors.New("scripted") }

// namedClient has a host name for its first endpoint.
type namedClient struct {
	Client
	dns atomic.Value
}

func named(t *testing.T, node *fakeNode, others ...string) *namedClient {
	endpoint := strings.Replace(node.URL, "127.0.0.1", "locks.test", 1)
	client := new(namedClient)
	client.closed = context.Background()
	config := Config{Endpoints: append([]string{endpoint}, others...), Timeout: 10 * time.Minute}
	wantError(t, client.transport.start(config), nil)
	client.nameOf(endpoint).resolve = func(context.Context, string) ([]string, error) {
		return client.dns.Load().(answer)()
	}
	t.Cleanup(client.interrupt)
	return client
}

// connected returns a client whose first check has found the given shard map.
func connected(t *testing.T, found object, node *fakeNode, others ...string) *namedClient {
	client := named(t, node, others...)
	client.dns.Store(giving("127.0.0.1"))
	node.scripts.Store("/v1/shards", always(found))
	wantError(t, client.checkCluster(context.Background()), nil)
	name := client.nameOf(client.config.Endpoints[0])
	name.mu.Lock()
	defer name.mu.Unlock()
	name.lateUntil = 0 // On a slow machine, that answer may have come late.
	return client
}

// callAnew makes one call on a new connection, with DNS doing as told.
func (c *namedClient) callAnew(timeout time.Duration, dns answer) error {
	c.dns.Store(dns)
	c.pool.dropIdle()
	return c.call(context.Background(), &request{
		method: "POST", path: "/v1/locks/a/acquire", shard: mainShard, timeout: timeout,
	})
}

func always(answer object) script { return func(*http.Request) object { return answer } }

func mapOf(own string, isAttached bool, shards ...string) object {
	var listed []object
	for _, id := range shards {
		listed = append(listed, object{"name": id, "cluster_id": id})
	}
	return object{"cluster_id": own, "attached": isAttached, "shards": listed}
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
	call, lookups := connected(t, mapOf("ours", true), node).callAnew, new(atomic.Int32)
	for _, dns := range []answer{
		giving("127.0.0.1"), failing, hanging(t, lookups), hanging(t, lookups),
	} {
		wantError(t, call(0, dns), nil)
	}
	if lookups.Load() > 1 {
		t.Error("the second attempt did not join the lookup of the first")
	}
}

func TestAChangedRecordIsFollowed(t *testing.T) {
	node, _ := start(t)
	call := named(t, node).callAnew
	wantError(t, call(300*time.Millisecond, giving("127.0.0.2")), ErrUnavailable)
	wantError(t, call(0, giving("127.0.0.1")), nil)
}

func TestAnErrorNamesDNS(t *testing.T) {
	node, _ := start(t)
	err := named(t, node).callAnew(time.Second, hanging(t, new(atomic.Int32)))
	if err == nil || !strings.Contains(err.Error(), "DNS does not answer") {
		t.Error("the error is", err)
	}
}

func TestAnAddressThatHangsHidesNoOther(t *testing.T) {
	node, _ := start(t)
	hung, err := net.Listen(
		"tcp", strings.Replace(node.Listener.Addr().String(), "127.0.0.1", "127.0.0.2", 1),
	)
	wantError(t, err, nil)
	defer hung.Close()
	wantError(t, named(t, node).callAnew(2*time.Minute, giving("127.0.0.2", "127.0.0.1")), nil)
}

func TestACallLeavesAConnectionThatANATHasDropped(t *testing.T) {
	node, client := start(t)
	var dropped atomic.Value
	node.scripts.Store("/v1/shards", func(r *http.Request) object {
		dropped.CompareAndSwap(nil, r.RemoteAddr)
		if dropped.Load() == r.RemoteAddr {
			return silence(r)
		}
		return nil
	})
	_, err := client.Shards(context.Background())
	wantError(t, err, nil)
}

func TestAKeptAddressGetsARequestOnlyIfItIsShownToBeOurs(t *testing.T) {
	ours, withoutID := mapOf("ours", true), mapOf("", true)
	for name, each := range map[string]struct {
		first  object
		later  script
		dns    answer
		isOurs bool
		closes bool
	}{
		"our cluster": {first: ours, later: always(ours), isOurs: true},
		"a shard that was added": {
			first: ours, later: always(mapOf("added", true, "ours", "added")), isOurs: true,
		},
		"another cluster": {first: ours, later: always(mapOf("theirs", true))},
		"another, while DNS hangs": {
			first: ours, later: always(mapOf("theirs", true)), dns: hanging(t, new(atomic.Int32)),
		},
		"a restored copy": {
			first: ours, later: always(mapOf("copy", false, "ours", "copy")),
		},
		"a node that names no id":     {first: ours, later: always(withoutID)},
		"a cluster that names no id":  {first: withoutID, later: always(withoutID)},
		"a refused host name":         {first: ours, later: refuse("FORBIDDEN", "")},
		"a refused token":             {first: ours, later: refuse("UNAUTHENTICATED", "")},
		"another program":             {first: ours, later: always(object{})},
		"ours, on another connection": {first: ours, later: always(ours), closes: true},
	} {
		t.Run(name, func(t *testing.T) {
			node, _ := start(t)
			spare, _ := start(t)
			spare.scripts.Store("/v1/shards", always(each.first))
			client := connected(t, each.first, node, spare.URL)
			node.scripts.Store("/v1/shards", each.later)
			node.Config.SetKeepAlivesEnabled(!each.closes)
			if each.dns == nil {
				each.dns = failing
			}
			client.dns.Store(each.dns)
			client.pool.dropIdle()
			client.routes.Delete(mainShard)
			// With once, the first endpoint has the whole timeout.
			r := &request{method: "POST", path: "/v1/locks/a/acquire", shard: mainShard, once: true}
			wantError(t, client.call(context.Background(), r), nil)
			if (node.saw("/acquire") > 0) != each.isOurs ||
				(spare.saw("/acquire") > 0) == each.isOurs {
				t.Errorf(
					"the kept address got %d requests, and the next endpoint %d",
					node.saw("/acquire"), spare.saw("/acquire"),
				)
			}
		})
	}
}

func TestEveryNewConnectionIsChecked(t *testing.T) {
	node, client := start(t)
	client.learn([]string{"ours"})
	call := func(check script) error {
		node.scripts.Store("/v1/shards", check)
		client.pool.dropIdle()
		r := &request{method: "POST", path: "/v1/locks/a/acquire", shard: mainShard, once: true}
		return client.call(context.Background(), r)
	}
	wantError(t, call(always(mapOf("theirs", true))), ErrUnavailable)
	wantError(t, call(always(mapOf("", true))), ErrUnavailable)
	wantError(t, call(refuse("FORBIDDEN", "")), ErrForbidden)
	if node.saw("/acquire") > 0 {
		t.Error("a node that failed the check got the call")
	}
	wantError(t, call(always(mapOf("ours", true))), nil)
}

func TestWithoutAClusterIDAnAnswerThatCameLateIsUsed(t *testing.T) {
	node, _ := start(t)
	client, gate := connected(t, mapOf("", true), node), make(chan struct{})
	late := func() ([]string, error) {
		<-gate
		return []string{"127.0.0.1"}, nil
	}
	wantError(t, client.callAnew(2*lookupSlowTime, late), ErrUnavailable)
	name := client.nameOf(client.config.Endpoints[0])
	locked := func(condition func() bool) func() bool {
		return func() bool {
			name.mu.Lock()
			defer name.mu.Unlock()
			return condition()
		}
	}
	waitFor(t, "a slow lookup", locked(func() bool {
		return name.lookup != nil && now() > name.slowAt
	}))
	close(gate)
	waitFor(t, "its answer", locked(func() bool { return name.lookup == nil }))
	wantError(t, client.callAnew(0, failing), nil)
}
