// A scripted node, for what real nodes cannot be made to do. The conformance suite has the rest.

package holdfast

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

type fakeNode struct {
	*httptest.Server
	requests, scripts sync.Map
	connections       atomic.Int32
	batches           atomic.Int32
	takesSequences    atomic.Bool
	// If it is set, this handler gets the batches.
	onBatch atomic.Pointer[http.HandlerFunc]
	results chan object // Each goes to the stream of a session, and nil ends that stream.
}

// A script answers the requests whose line has its word. For nil, the usual answer follows.
type script = func(*http.Request) object

func silence(r *http.Request) object {
	<-r.Context().Done()
	return nil
}

func refuse(code, cause string) script {
	return func(*http.Request) object {
		return object{"error": object{"code": code, "cause": cause, "outcome": "none"}}
	}
}

// serveBatch serves each item as a request of its own, so the scripts apply to it.
func (n *fakeNode) serveBatch(w http.ResponseWriter, r *http.Request) {
	var sent struct {
		Requests []struct{ Acquire, Release object }
	}
	text, _ := io.ReadAll(r.Body)
	_ = json.Unmarshal(text, &sent)
	count := len(sent.Requests)
	results, statuses := make([]json.RawMessage, count), make([]int, count)
	var items sync.WaitGroup
	for at, item := range sent.Requests {
		body, _ := json.Marshal(item.Acquire)
		method, path := "DELETE", fmt.Sprint("/v1/leases/", item.Release["lease_id"])
		if name, ok := item.Acquire["name"].(string); ok {
			method, path = "POST", "/v1/locks/"+segment(name)+"/acquire"
		}
		alone := httptest.NewRequest(method, path, bytes.NewReader(body)).WithContext(r.Context())
		alone.Header = r.Header
		items.Add(1)
		go func(at int) {
			defer items.Done()
			answer := httptest.NewRecorder()
			n.ServeHTTP(answer, alone)
			results[at], statuses[at] = answer.Body.Bytes(), answer.Code
		}(at)
	}
	items.Wait()
	_ = json.NewEncoder(w).Encode(object{"results": results, "statuses": statuses})
}

func (n *fakeNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if _, isScripted := n.scripts.Load("/readyz"); r.URL.Path == "/readyz" && !isScripted {
		http.NotFound(w, r)
		return
	} else if r.URL.Path == batchPath {
		n.batches.Add(1)
		if handler := n.onBatch.Load(); handler != nil {
			(*handler)(w, r)
		} else {
			n.serveBatch(w, r)
		}
		return
	}
	line, subject := r.Method+" "+r.RequestURI, append(strings.Split(r.URL.Path, "/"), "", "")[3]
	answer := object{
		"shards": nil, "session_id": "s", "secret": "hidden", "ttl_ms": 3.6e6, "expires_at": 3.6e6,
		"names": []string{subject}, "lease_id": subject, "fencing_token": int64(1) << 50,
		"held": true, "released": true, "closed": true, "cancelled": true, "leases": nil,
	}
	if n.takesSequences.Load() {
		w.Header().Set(sequencesHeader, "1")
	}
	body, _ := io.ReadAll(r.Body)
	_ = json.Unmarshal(body, &answer)
	r.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(body)), nil }
	if ids, ok := answer["request_ids"].([]any); ok {
		// The client takes an answer without results for a proxy's page, and asks again.
		answer["results"] = make([]struct{}, len(ids))
	}
	n.requests.Store(fmt.Sprint(line, " ", answer["request_id"]), true)
	n.scripts.Range(func(word, each any) bool {
		if strings.Contains(line, word.(string)) {
			if scripted := each.(script)(r); scripted != nil {
				answer = scripted
			}
		}
		return true
	})
	if answer["error"] != nil {
		w.WriteHeader(http.StatusConflict)
	} else if answer["queued"] != nil {
		w.WriteHeader(http.StatusAccepted)
	} else if strings.HasPrefix(line, "GET /v1/sessions/s/watch") {
		n.streamResults(w, r)
		return
	} else if strings.Contains(line, "/watch") {
		w.Header().Set("Content-Type", eventStream)
		fmt.Fprintf(w, "event: granted\ndata: {\"revision\":1,\"name\":%q}\n\n", subject)
		w.(http.Flusher).Flush()
		silence(r)
	}
	_ = json.NewEncoder(w).Encode(answer)
}

func bodyOf(r *http.Request) (body object) {
	reader, _ := r.GetBody()
	_ = json.NewDecoder(reader).Decode(&body)
	return body
}

func (n *fakeNode) streamResults(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", eventStream)
	for kind, data := "progress", (object{}); data != nil; kind = "result" {
		text, _ := json.Marshal(data)
		fmt.Fprintf(w, "event: %s\ndata: %s\n\n", kind, text)
		w.(http.Flusher).Flush()
		select {
		case data = <-n.results:
		case <-r.Context().Done():
			return
		}
	}
}

// saw counts different requests, so a retry on a slow machine does not count.
func (n *fakeNode) saw(word string) (count int) {
	n.requests.Range(func(line, _ any) bool {
		if strings.Contains(line.(string), word) {
			count++
		}
		return true
	})
	return count
}

func start(t *testing.T) (*fakeNode, *Client) { return startWith(t, Config{}) }

func startWith(t *testing.T, config Config) (*fakeNode, *Client) {
	node := &fakeNode{results: make(chan object)}
	node.Server = httptest.NewUnstartedServer(node)
	node.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		changes := map[http.ConnState]int32{http.StateNew: 1, http.StateClosed: -1}
		node.connections.Add(changes[state])
	}
	node.Start()
	t.Cleanup(node.Close)
	config.Endpoints, config.Timeout = []string{node.URL}, 10*time.Minute
	client, err := Connect(context.Background(), config)
	wantError(t, err, nil)
	t.Cleanup(func() { _ = client.ReleaseAllAndClose() })
	return node, client
}

func wantError(t *testing.T, err error, kinds ...error) {
	t.Helper()
	for _, kind := range kinds {
		if !errors.Is(err, kind) {
			t.Fatalf("the error is %v, and does not match %v", err, kind)
		}
	}
}

func waitFor(t *testing.T, what string, condition func() bool) {
	t.Helper()
	deadline := time.Now().Add(2 * time.Minute)
	for ; !condition(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("gave up waiting for", what)
		}
	}
}

// TestMain gives the examples a node.
func TestMain(m *testing.M) {
	os.Clearenv()
	log.SetOutput(io.Discard)
	closeTime, probeTime, waitSilenceTime = 10*time.Minute, 10*time.Minute, 10*time.Minute
	lateAnswerTime, lateTime, pingTime = 10*time.Minute, 10*time.Minute, 10*time.Minute
	node := httptest.NewServer(&fakeNode{})
	defer node.Close()
	os.Setenv("HOLDFAST_ENDPOINTS", node.URL)
	m.Run()
}
