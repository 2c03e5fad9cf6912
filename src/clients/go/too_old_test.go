// Nodes of 0.4.0 or earlier, and proxies that make a current node look like one.

package holdfast

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// withoutTermHeader starts a node that gives this answer to /readyz.
func withoutTermHeader(t *testing.T, readyz script) *fakeNode {
	node := &fakeNode{}
	node.scripts.Store("/v1/shards", always(object{"cluster_id": "ours", "shards": nil}))
	node.scripts.Store("/readyz", readyz)
	node.Server = httptest.NewServer(node)
	t.Cleanup(node.Close)
	return node
}

func tooOldNode(t *testing.T) *fakeNode {
	return withoutTermHeader(t, always(object{"ready": true, "node": 1, "leader_id": 1}))
}

func TestNodesThatAreTooOldAreRefusedAtOnce(t *testing.T) {
	override(t, &attemptTime, time.Hour)
	one, two := tooOldNode(t), tooOldNode(t)
	two.scripts.Store("/v1/shards", refuse("NOT_FOUND", "")) // Version 0.1.0 has no shards.
	_, err := Connect(background, Config{Endpoints: []string{one.URL, two.URL}, Timeout: time.Hour})
	var refused *Error
	if !errors.As(err, &refused) || refused.Code != "UNSUPPORTED_VERSION" ||
		!strings.Contains(refused.Message, two.URL+": it runs Holdfast 0.4.0 or earlier; upgrade") {
		t.Fatal(err)
	}
}

func TestANodeThatIsTooOldIsPassedOver(t *testing.T) {
	cluster, old := startCluster(t), tooOldNode(t)
	cluster.endpoints = append([]string{old.URL}, cluster.endpoints...)
	cluster.connect(t)
	if old.saw("/v1/sessions") > 0 {
		t.Fatal("the old node got a call")
	}
}

func TestANodeThatIsTooOldEndsNoOutageOfAnother(t *testing.T) {
	cluster, old := startCluster(t), tooOldNode(t)
	current, refusals := cluster.members[0], make(chan bool, 3)
	current.scripts.Store("/v1/shards", func(r *http.Request) object {
		select {
		case refusals <- true:
			panic(http.ErrAbortHandler)
		default:
			return object{"shard": mainShard, "cluster_id": "ours", "shards": nil}
		}
	})
	cluster.endpoints = []string{old.URL, current.URL}
	cluster.connect(t)
	if len(refusals) != cap(refusals) || old.saw("/v1/sessions") > 0 {
		t.Fatal("the client did not wait for the current node")
	}
}

func TestOnlyANodesOwnAnswerShowsThatItIsTooOld(t *testing.T) {
	for name, readyz := range map[string]script{
		"a term":               always(object{"ready": false, "leader_id": 0, "term": 0}),
		"a node that starts":   always(object{"ready": false, "leader_id": 0}),
		"a proxy's own answer": always(object{"ready": true}),
		"a refusal":            refuse("FORBIDDEN", ""),
		"a dropped connection": func(*http.Request) object { panic(http.ErrAbortHandler) },
	} {
		t.Run(name, func(t *testing.T) {
			node := withoutTermHeader(t, readyz)
			config := Config{Endpoints: []string{node.URL}, Timeout: time.Hour}
			client, err := Connect(background, config)
			wantError(t, err, nil)
			defer client.ReleaseAllAndClose()
			node.scripts.Store("/readyz", always(object{"ready": true, "node": 1, "leader_id": 1}))
			client.pool.dropIdle()
			take(t, client, "a") // A new connection does not ask again.
		})
	}
}

func TestANodeWithTheHeaderIsNotAskedForItsVersion(t *testing.T) {
	cluster := startCluster(t)
	cluster.connect(t)
	for _, each := range cluster.members {
		if each.pings.Load() > 0 {
			t.Error("node", each.number, "was pinged")
		}
	}
}
