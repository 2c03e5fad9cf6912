package holdfast_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast"
	"holdfast/holdfasttest"
)

// interruptedResume runs the step after the node has carried out the take-over, but before its
// reply arrives.
func interruptedResume(
	t *testing.T, ctx context.Context, step func(*holdfast.Client),
) (*holdfasttest.Node, error) {
	node, background := holdfasttest.New(t), context.Background()
	lease, err := node.Client().Acquire(
		background, "a", holdfast.WithDetachable(), holdfast.WithTTL(10*time.Minute),
	)
	if err != nil {
		t.Fatal(err)
	}
	ticket, _ := lease.Detach(background)
	target, _ := url.Parse(node.URL)
	proxy := httputil.NewSingleHostReverseProxy(target)
	server := httptest.NewServer(proxy)
	t.Cleanup(server.Close)
	var worker *holdfast.Client
	var once sync.Once
	returned := make(chan struct{})
	defer close(returned)
	proxy.ModifyResponse = func(r *http.Response) error {
		if strings.HasSuffix(r.Request.URL.Path, "take-over") {
			once.Do(func() { go step(worker); <-returned })
		}
		return nil
	}
	config := holdfast.Config{Endpoints: []string{server.URL}, IgnoreEnvironment: true}
	if worker, err = holdfast.Connect(background, config); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = worker.ReleaseAllAndClose() })
	_, err = worker.Resume(ctx, ticket)
	var failure *holdfast.Error
	if !errors.As(err, &failure) || failure.Outcome != "unknown" {
		t.Errorf("the outcome of %v is not unknown", err)
	}
	return node, err
}

func TestACancelledResumeFreesTheLock(t *testing.T) {
	ctx, cancel := context.WithCancel(context.Background())
	node, err := interruptedResume(t, ctx, func(*holdfast.Client) { cancel() })
	if !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	_, err = node.Client().Acquire(context.Background(), "a", holdfast.WithWait(30*time.Second))
	if err != nil {
		t.Error(err)
	}
}

func TestAResumeThatACloseInterrupts(t *testing.T) {
	_, err := interruptedResume(t, context.Background(), func(c *holdfast.Client) { _ = c.Close() })
	if !errors.Is(err, holdfast.ErrClosed) {
		t.Error(err)
	}
}
