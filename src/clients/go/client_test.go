package holdfast

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"
)

var background = context.Background()

// overdue does to a lease what a pause of the process does, without waking any timer.
func overdue(l *Lease) {
	l.session.mu.Lock()
	defer l.session.mu.Unlock()
	l.deadline = now()
}

func TestABadArgumentSendsNothing(t *testing.T) {
	node, client := start(t)
	for _, names := range [][]string{
		nil, {""}, {"a\n"}, {"\u0085"}, {"\xff"}, {strings.Repeat("é", 257)}, {"a", "a"},
	} {
		_, err := client.AcquireAll(background, names)
		wantError(t, err, ErrBadRequest)
	}
	for _, options := range [][]Option{
		{nil}, {WithTTL(30)}, {WithWait(10)}, {WithWait(-time.Second)}, {WithMaxHold(0)},
		{WithPermits(3, 2)},
		{WithPermits(1, 2), WithShared()}, {WithMinHold(time.Hour), WithMaxHold(time.Second)},
		{WithMetadata("\xff")},
	} {
		_, err := client.Acquire(background, "a", options...)
		wantError(t, err, ErrBadRequest)
	}
	if count := node.saw("POST"); count > 0 {
		t.Fatal(count, "requests were sent")
	}
}

func TestTheVariableOfTheCommandLineHasClientPorts(t *testing.T) {
	t.Setenv("HOLDFAST_ENDPOINTS", "a:1, [::1]:2 http://b/locks/")
	for _, want := range []string{
		"[http://a:101 http://[::1]:102 http://b/locks]", "[http://c:3]",
	} {
		var config Config
		if err := config.resolve(); fmt.Sprint(config.Endpoints) != want {
			t.Fatal(config.Endpoints, err)
		}
		t.Setenv("HOLDFAST_HTTP_ENDPOINTS", "c:3")
	}
}

func TestABadConfigIsNamedWithoutItsSecret(t *testing.T) {
	for words, config := range map[string]Config{
		"is not like":          {Endpoints: []string{"a:99999"}},
		"credentials":          {Endpoints: []string{"http://me:secret@a"}},
		"plain text":           {Endpoints: []string{"http://a"}, Token: "secret"},
		"printable":            {Token: "secret\r\nx: y"},
		"/absent":              {TokenFile: "/absent"},
		"must use https":       {CAFile: "go.mod"},
		"Timeout":              {Timeout: 10},
		"DrainTimeout is 20ns": {DrainTimeout: 20},
		"DrainTimeout is -1s":  {DrainTimeout: -time.Second},
	} {
		err := config.resolve()
		if err == nil {
			_, err = config.loadToken()
		}
		wantError(t, err, ErrBadRequest)
		if !strings.Contains(err.Error(), words) ||
			strings.Contains(fmt.Sprint(err, config), "secret") {
			t.Error(words, err)
		}
	}
}

func TestACAAfterAByteOrderMarkIsTrusted(t *testing.T) {
	node := httptest.NewTLSServer(&fakeNode{})
	defer node.Close()
	config := Config{Endpoints: []string{node.URL}, CAFile: t.TempDir() + "/ca", Timeout: time.Hour}
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: node.Certificate().Raw})
	ca = append(ca, 0) // As a C program may write it.
	wantError(t, os.WriteFile(config.CAFile, append([]byte("others\n\ufeff"), ca...), 0o600), nil)
	client, err := Connect(background, config)
	wantError(t, err, nil)
	wantError(t, client.Close(), nil)
}

func TestAFileInUTF16IsRefusedByName(t *testing.T) {
	wide, good := t.TempDir()+"/wide", t.TempDir()+"/good"
	wantError(t, os.WriteFile(good, []byte("\ufeffab\r\n"), 0o600), nil)
	if token, err := (&Config{TokenFile: good}).loadToken(); token != "ab" {
		t.Error(token, err)
	}
	for _, text := range []string{
		"a\x00b\x00", "\x00a\x00b", "\xff\xfea\x00b\x00", "\xfe\xff\x00a\x00b",
	} {
		wantError(t, os.WriteFile(wide, []byte(text), 0o600), nil)
		for _, config := range []Config{
			{TokenFile: wide}, {CAFile: wide},
			{CertFile: wide, KeyFile: good}, {CertFile: good, KeyFile: wide},
		} {
			config.Endpoints = []string{"127.0.0.1:1"}
			_, err := Connect(background, config)
			wantError(t, err, ErrBadRequest)
			if !strings.Contains(err.Error(), wide+" is UTF-16") {
				t.Error(err)
			}
		}
	}
}

func TestTheContextOfNestedWorkReadsTheClock(t *testing.T) {
	node, client := start(t)
	err := client.WithLock(background, "outer", func(ctx context.Context, outer *Lease) error {
		return client.WithLock(ctx, "inner", func(ctx context.Context, _ *Lease) error {
			overdue(outer)
			return ctx.Err()
		})
	}, WithLockDelay(time.Second))
	wantError(t, err, ErrLeaseLost, context.Canceled)
	waitFor(t, "both releases", func() bool {
		return node.saw("/outer?unfinished=true")+node.saw("leases/inner ") == 2
	})
}

func TestALossWakesTheWork(t *testing.T) {
	_, client := start(t)
	wantError(t, client.WithLock(background, "a", func(ctx context.Context, lease *Lease) error {
		done := ctx.Done()
		overdue(lease)
		<-done
		return nil
	}), ErrLeaseLost)
}

func TestWithLockReportsAForcedReleaseBesideTheErrorOfTheWork(t *testing.T) {
	node, client := start(t)
	node.scripts.Store("/v1/leases", refuse("STALE_LEASE", "forced"))
	failure := errors.New("the work failed")
	err := client.WithLock(background, "a", func(context.Context, *Lease) error { return failure })
	wantError(t, err, ErrLeaseLost, failure)
}

func TestTheErrorSaysWhetherTheWorkOfItsBlockHadReturned(t *testing.T) {
	node, client := start(t)
	node.scripts.Store("/v1/leases", refuse("STALE_LEASE", "forced"))
	block := func(name string, work func() error) error {
		return client.WithLock(background, name, func(context.Context, *Lease) error {
			return work()
		})
	}
	returned := block("a", func() error { return nil })
	for at, err := range []error{
		returned,
		block("b", func() error { return context.Canceled }),
		block("c", func() error { return returned }),
		block("d", func() error { return fmt.Errorf("a step: %w", returned) }),
	} {
		var lost *Error
		if !errors.As(err, &lost) || lost.WorkReturned != (at == 0) {
			t.Errorf("block %d gave %#v", at, err)
		}
	}
}

func TestWithLockReleasesAfterAPanic(t *testing.T) {
	node, client := start(t)
	defer func() {
		if recover() != "in the work" || node.saw("DELETE /v1/leases/a") != 1 {
			t.Error("the panic or the release is missing")
		}
	}()
	_ = client.WithLock(background, "a", func(context.Context, *Lease) error {
		panic("in the work")
	})
}

func TestALeaseAndItsReleaseOutliveTheirContext(t *testing.T) {
	node, client := start(t)
	ctx, cancel := context.WithCancel(background)
	lease, _ := client.Acquire(ctx, "a")
	cancel()
	wantError(t, lease.Err(), nil)
	wantError(t, lease.Release(ctx), context.Canceled)
	wantError(t, lease.Err(), ErrReleased)
	waitFor(t, "the release", func() bool { return node.saw("DELETE /v1/leases/a") == 1 })
}

func TestOnlyAnOldLeaseThatNobodyKnowsIsAnOrphan(t *testing.T) {
	node, client := start(t)
	node.scripts.Store("/leases?", func(*http.Request) object {
		rows := []object{
			{"lease_id": "known"}, {"lease_id": "young", "since": 99_000}, {"lease_id": "orphan"},
		}
		return object{"cluster_time": 100_000, "leases": rows}
	})
	lease, _ := client.Acquire(background, "known")
	lease.session.renewInBackground()
	waitFor(t, "the release", func() bool { return node.saw("DELETE /v1/leases/orphan") == 1 })
	if count := node.saw("DELETE"); count != 1 {
		t.Fatal(count, "leases were released")
	}
	_, err := client.Acquire(background, "orphan")
	wantError(t, err, ErrLeaseLost)
}

func TestAGrantThatAWaitHasNotHeardOfIsNoOrphan(t *testing.T) {
	node, client := start(t)
	node.scripts.Store("/busy/", queued)
	lease, _ := client.Acquire(background, "known")
	s := lease.session
	go func() { _, _ = client.Acquire(background, "busy", WithWait(time.Hour)) }()
	waitFor(t, "the wait", func() bool { return node.saw("/busy/") > 0 })
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.mayBeAwaited(now()) {
		t.Fatal("a lease that began after the wait is taken for an orphan")
	}
	if s.mayBeAwaited(now() - time.Hour) {
		t.Fatal("a lease that began before the wait is kept for it")
	}
}

func TestCloseEndsEveryCallAndGoroutine(t *testing.T) {
	node, client := start(t)
	node.scripts.Store("/busy/", queued)
	const waiters = 16
	results := make(chan error)
	for count := 0; count < waiters; count++ {
		go func() {
			lease, _ := client.Acquire(background, newKey())
			lease.session.renewInBackground()
			_ = lease.Release(background)
			_, err := client.Acquire(background, "busy")
			results <- err
		}()
	}
	lease, _ := client.Acquire(background, "held")
	ctx, cancel := lease.Context(background)
	defer cancel()
	unread, _ := client.Watch(background, "a", WatchOptions{})
	waitFor(t, "all waits", func() bool { return node.saw("/busy/") == waiters })
	_ = client.ReleaseAllAndClose()
	for count := 0; count < waiters; count++ {
		wantError(t, <-results, ErrClosed)
	}
	_, err := unread.Next()
	wantError(t, err, ErrClosed)
	wantError(t, lease.Err(), ErrLeaseLost)
	waitForNoGoroutine(t)
	wantError(t, ctx.Err(), context.Canceled)
	if count := node.saw("POST /v1/sessions?"); count != 1 {
		t.Fatal(count, "sessions were opened")
	}
}

func TestANewCallerKeepsASessionFromBeingClosedAsIdle(t *testing.T) {
	_, client := start(t)
	s, err := client.sessionOf(background, sessionKey{shard: mainShard})
	wantError(t, err, nil)
	longAgo := now() - 2*idleTime
	waitFor(t, "a caller between two ticks", func() bool {
		s.use()
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.hasNewCaller {
			s.usedAt = longAgo
		}
		return s.hasNewCaller
	})
	waitFor(t, "the next tick", func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.usedAt > longAgo || s.ctx.Err() != nil
	})
	wantError(t, s.ctx.Err(), nil)
}
