// Nodes that fall silent. All timeouts are out of reach, so only the monitor can end a wait.

package holdfast

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

type member struct {
	fakeNode
	number             int64
	cluster            *fakeCluster
	isSilent, isCutOff atomic.Bool
	pings              atomic.Int64
}

// fakeCluster has three members. The leader's number is also the term.
type fakeCluster struct {
	members   []*member
	endpoints []string
	leader    atomic.Int64
	hidesTerm atomic.Bool // A proxy removes that header.
}

func (m *member) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	leader, isPing := m.cluster.leader.Load(), r.URL.Path == "/readyz"
	if m.isSilent.Load() || (m.isCutOff.Load() && !isPing) {
		m.fakeNode.ServeHTTP(httptest.NewRecorder(), r)
		silence(r)
		return
	}
	for name, value := range map[string]int64{"Node": m.number, "Leader": leader, "Term": leader} {
		w.Header().Set("Holdfast-"+name, fmt.Sprint(value))
	}
	if m.cluster.hidesTerm.Load() {
		w.Header().Del("Holdfast-Term")
	}
	if !isPing {
		m.fakeNode.ServeHTTP(w, r)
		return
	}
	m.pings.Add(1)
	found := readiness{Ready: !m.isCutOff.Load(), Node: m.number, Term: leader, LeaderID: leader}
	for _, each := range m.cluster.members {
		if each.isSilent.Load() && each.number != leader {
			found.Silent = append(found.Silent, each.number)
		}
	}
	_ = json.NewEncoder(w).Encode(found)
}

func override(t *testing.T, limit *time.Duration, value time.Duration) {
	was := *limit
	*limit = value
	t.Cleanup(func() { *limit = was })
}

func startCluster(t *testing.T) *fakeCluster {
	override(t, &attemptTime, time.Hour)
	override(t, &silenceTime, time.Hour)
	override(t, &closeTime, 10*time.Hour)
	cluster := &fakeCluster{}
	cluster.leader.Store(1)
	for number := int64(1); number <= 3; number++ {
		m := &member{number: number, cluster: cluster}
		found := object{"shard": mainShard, "cluster_id": "ours", "shards": nil}
		m.scripts.Store("/v1/shards", always(found))
		m.Server = httptest.NewServer(m)
		t.Cleanup(m.Close)
		cluster.members = append(cluster.members, m)
		cluster.endpoints = append(cluster.endpoints, m.URL)
	}
	return cluster
}

// connect returns a client that holds a lease, and for which nothing is late yet.
func (c *fakeCluster) connect(t *testing.T) *Client {
	override(t, &quietTime, time.Hour)
	client, err := Connect(background, Config{Endpoints: c.endpoints, Timeout: 10 * time.Hour})
	wantError(t, err, nil)
	t.Cleanup(func() { _ = client.ReleaseAllAndClose() })
	take(t, client, "first")
	return client
}

func hasten(client *Client) {
	m := &client.monitor
	m.mu.Lock()
	defer m.mu.Unlock()
	m.late, m.quiet = pollTime, pollTime
	notify(m.wake)
}

func take(t *testing.T, client *Client, name string) {
	t.Helper()
	ctx, cancel := context.WithCancel(background)
	defer time.AfterFunc(2*time.Minute, cancel).Stop()
	_, err := client.TryAcquire(ctx, name)
	wantError(t, err, nil)
}

func TestCallsFindTheLeaderBehindAProxyThatRemovesTheTerm(t *testing.T) {
	cluster := startCluster(t)
	cluster.hidesTerm.Store(true)
	cluster.leader.Store(3)
	client := cluster.connect(t)
	waitFor(t, "a call at the leader", func() bool {
		take(t, client, newKey())
		return cluster.members[2].saw("/acquire") > 0
	})
}

func TestACallFollowsAnElectionPastTwoSilentNodesUnderItsID(t *testing.T) {
	cluster := startCluster(t)
	client, m := cluster.connect(t), cluster.members
	ids := make(chan any, 100)
	for _, each := range m {
		each.scripts.Store("/late/acquire", func(r *http.Request) object {
			ids <- bodyOf(r)["request_id"]
			hasten(client)
			return nil
		})
	}
	m[0].isSilent.Store(true)
	m[1].isSilent.Store(true)
	cluster.leader.Store(3)
	take(t, client, "late")
	if first, second := <-ids, <-ids; first != second || m[1].saw("/late/") > 0 {
		t.Fatal("the id has changed, or the call went to the second silent node")
	}
}

func TestALostRouteIsLeftAndUsedAgainWhenItIsBack(t *testing.T) {
	cluster := startCluster(t)
	override(t, &pingTime, time.Second)
	client, leader := cluster.connect(t), cluster.members[0]
	leader.isSilent.Store(true)
	hasten(client)
	take(t, client, "late")
	leader.isSilent.Store(false)
	waitFor(t, "a call at the leader", func() bool {
		take(t, client, "back"+newKey())
		return leader.saw("/back") > 0
	})
}

func TestAnIdleWatchLeavesANodeThatIsCutOff(t *testing.T) {
	cluster := startCluster(t)
	client, m := cluster.connect(t), cluster.members
	watcher, err := client.Watch(background, "a", WatchOptions{})
	wantError(t, err, nil)
	m[0].isCutOff.Store(true)
	hasten(client)
	for count := 0; count < 2; count++ {
		_, err = watcher.Next()
		wantError(t, err, nil)
	}
	if m[1].saw("watch?revision=2")+m[2].saw("watch?revision=2") == 0 {
		t.Fatal("the watch was not resumed")
	}
}

func TestConnectAndClosePassOverSilentNodes(t *testing.T) {
	cluster := startCluster(t)
	client := cluster.connect(t)
	cluster.members[0].isSilent.Store(true)
	cluster.members[1].isSilent.Store(true)
	cluster.leader.Store(3)
	hasten(client)
	wantError(t, client.ReleaseAllAndClose(), nil)
	override(t, &lateTime, pollTime)
	override(t, &probeTime, time.Millisecond)
	cluster.connect(t)
}

func TestAnEndpointThatWasPassedOverIsStillAskedForItsCluster(t *testing.T) {
	cluster := startCluster(t)
	override(t, &lateTime, pollTime)
	override(t, &probeTime, time.Hour)
	slow, fast := cluster.members[0], cluster.members[1]
	slow.isSilent.Store(true)
	fast.scripts.Store("/v1/shards", func(*http.Request) object {
		slow.isSilent.Store(false)
		return object{"shard": mainShard, "cluster_id": "theirs", "shards": nil}
	})
	client, err := Connect(background, Config{Endpoints: cluster.endpoints[:2], Timeout: time.Hour})
	if err == nil {
		_ = client.Close()
	}
	wantError(t, err, ErrBadRequest)
}

func TestASlowCallStaysWithANodeThatAnswersPings(t *testing.T) {
	cluster := startCluster(t)
	cluster.endpoints = cluster.endpoints[:1]
	client, leader := cluster.connect(t), cluster.members[0]
	if leader.pings.Load() > 0 {
		t.Error("calls that were answered in time have caused a ping")
	}
	var attempts atomic.Int32
	leader.scripts.Store("/slow/", func(r *http.Request) object {
		attempts.Add(1)
		hasten(client)
		for leader.pings.Load() < 3 && r.Context().Err() == nil {
			time.Sleep(time.Millisecond)
		}
		return nil
	})
	take(t, client, "slow")
	if attempts.Load() != 1 {
		t.Fatal("the call was repeated")
	}
}

func TestACallFollowsAnElectionBehindALoadBalancer(t *testing.T) {
	cluster := startCluster(t)
	type backend struct{}
	var connections atomic.Int64
	pass := func(w http.ResponseWriter, r *http.Request) {
		r.Context().Value(backend{}).(*member).ServeHTTP(w, r)
	}
	balancer := httptest.NewUnstartedServer(http.HandlerFunc(pass))
	balancer.Config.ConnContext = func(ctx context.Context, _ net.Conn) context.Context {
		return context.WithValue(ctx, backend{}, cluster.members[(connections.Add(1)-1)%3])
	}
	balancer.Start()
	t.Cleanup(balancer.Close)
	cluster.endpoints = []string{balancer.URL}
	client := cluster.connect(t)
	cluster.members[0].isSilent.Store(true)
	cluster.leader.Store(2)
	hasten(client)
	take(t, client, "late")
}

func TestACallAndAWatchLeaveAFollowerThatABalancerNoLongerChooses(t *testing.T) {
	cluster := startCluster(t)
	var turns, strays atomic.Int64
	balancer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		chosen := cluster.members[turns.Add(1)%2]
		isStray := strings.Contains(r.URL.Path, "/late/") || strings.HasSuffix(r.URL.Path, "/watch")
		if isStray && strays.Add(1) <= 2 {
			chosen = cluster.members[2]
		}
		chosen.ServeHTTP(w, r)
	}))
	t.Cleanup(balancer.Close)
	cluster.endpoints = []string{balancer.URL}
	client, m := cluster.connect(t), cluster.members
	watcher, err := client.Watch(background, "a", WatchOptions{})
	wantError(t, err, nil)
	ended := inBackground(func() (err error) {
		for err == nil {
			_, err = watcher.Next()
		}
		return err
	})
	defer func() { <-ended }()
	defer watcher.Close()
	m[2].isSilent.Store(true)
	hasten(client)
	take(t, client, "late")
	waitFor(t, "another watch", func() bool { return m[0].saw("/watch")+m[1].saw("/watch") > 0 })
}

// Only the first of the strays is followed by a ping that is answered.
func TestACallThatStraysAgainIsRepeatedWithoutAnotherPing(t *testing.T) {
	cluster := startCluster(t)
	override(t, &strayingTime, time.Hour)
	var turns, strays atomic.Int64
	balancer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		chosen := cluster.members[turns.Add(1)%2]
		isStray := strings.Contains(r.URL.Path, "/late/") && strays.Add(1) <= straysMax
		if isStray || (r.URL.Path == "/readyz" && strays.Load() > 1) {
			chosen = cluster.members[2]
		}
		chosen.ServeHTTP(w, r)
	}))
	t.Cleanup(balancer.Close)
	cluster.endpoints = []string{balancer.URL}
	client := cluster.connect(t)
	cluster.members[2].isSilent.Store(true)
	hasten(client)
	take(t, client, "late")
}

func TestARenewalIsNoStrayWithoutAPing(t *testing.T) {
	_, client := start(t)
	m, renewal := &client.monitor, &attempt{peer: &peer{target: &target{straysUntil: forever}}}
	if !m.hasStrayed(renewal, time.Second) {
		t.Fatal("a call is not repeated")
	}
	renewal.isHedged = true
	if m.hasStrayed(renewal, time.Second) {
		t.Fatal("a renewal is cut short, although a late answer would keep its leases")
	}
}

func TestNoConnectionToAFormerLeaderIsKept(t *testing.T) {
	cluster := startCluster(t)
	client := cluster.connect(t)
	cluster.leader.Store(2)
	waitFor(t, "a call at the leader", func() bool {
		take(t, client, "next"+newKey())
		return cluster.members[1].saw("/next") > 0
	})
	client.pool.mu.Lock()
	defer client.pool.mu.Unlock()
	for _, each := range client.pool.idle {
		if each.endpoint != cluster.endpoints[1] {
			t.Error("a connection is kept to", each.endpoint)
		}
	}
}

func TestABatchThatOutlastsCloseStartsNoMonitor(t *testing.T) {
	node, client := start(t)
	_ = client.Close()
	late := &attempt{route: client.route(mainShard)}
	client.monitor.expect(&request{endpoint: node.URL + "/new", attempt: late}, nil)
	client.monitor.mu.Lock()
	defer client.monitor.mu.Unlock()
	if client.monitor.running != nil {
		t.Fatal("the monitor runs again")
	}
}
