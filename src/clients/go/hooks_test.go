package holdfast

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

type warnings chan string

func (w warnings) Debug(string, ...any) {}

func (w warnings) Warn(message string, _ ...any) { w <- message }

func TestTheHookAndTheLoggerHearOfEachStep(t *testing.T) {
	heard, logged := make(chan ActivityKind, 100), make(warnings, 100)
	node, client := startWith(t, Config{Logger: logged, OnActivity: func(a Activity) {
		heard <- a.Kind
	}})
	node.scripts.Store("/busy/", refuse("LOCK_BUSY", ""))
	_, _ = client.TryAcquire(background, "busy")
	wantError(t, client.WithLock(background, "a", func(context.Context, *Lease) error {
		return nil
	}), nil)
	lease, _ := client.Acquire(background, "b")
	lease.session.renewInBackground()
	node.scripts.Store("/renew", refuse("NO_QUORUM", ""))
	lease.session.renewInBackground()
	waitFor(t, "the renewals", func() bool { return len(heard) >= 6 })
	overdue(lease)
	for _, want := range []ActivityKind{
		AcquireFailed, Acquired, Released, Acquired, Renewed, RenewalFailed, Lost,
	} {
		if kind := <-heard; kind != want {
			t.Fatal(kind, "in place of", want)
		}
	}
	lines := <-logged + "\n" + <-logged
	if lines != "holdfast: a renewal failed, and is repeated\nholdfast: a lease is lost" {
		t.Fatal(lines)
	}
}

func TestACallbackHearsOfALossThatVerifyFinds(t *testing.T) {
	node, client := start(t)
	lease, _ := client.Acquire(background, "a")
	reasons := make(chan error)
	lease.OnLost(func(err error) { reasons <- err })
	wantError(t, lease.Verify(background), nil)
	node.scripts.Store("/v1/leases", refuse("STALE_LEASE", "forced"))
	wantError(t, lease.Verify(background), ErrLeaseLost)
	lease.OnLost(func(err error) { reasons <- err })
	wantError(t, <-reasons, ErrLeaseLost)
	wantError(t, <-reasons, ErrLeaseLost)
}

func TestALeaderStandsAgainAfterALossOnly(t *testing.T) {
	_, client := start(t)
	terms, failure := 0, errors.New("the work failed")
	err := client.Lead(background, "a", "me", func(
		ctx context.Context, leadership *Leadership,
	) error {
		terms++
		if terms > 1 {
			return failure
		}
		overdue(leadership.Lease)
		<-ctx.Done()
		return ctx.Err()
	})
	if err != failure || terms != 2 {
		t.Fatal(terms, err)
	}
}

func TestALeaderStandsAgainIfOnlyItsReleaseFindsTheLoss(t *testing.T) {
	node, client := start(t)
	node.scripts.Store("DELETE /v1/leases", refuse("STALE_LEASE", "forced"))
	terms := 0
	err := client.Lead(background, "a", "me", func(context.Context, *Leadership) error {
		terms++
		if terms > 1 {
			node.scripts.Delete("DELETE /v1/leases")
		}
		return ErrStaleToken
	})
	if err != ErrStaleToken || terms != 2 {
		t.Fatal(terms, err)
	}
}

func TestACloseGivesALeadersLockUpOnlyAfterItsWorkHasReturned(t *testing.T) {
	node, client := start(t)
	err := client.Lead(background, "a", "me", func(ctx context.Context, _ *Leadership) error {
		if client.Close() != nil || ctx.Err() == nil || node.saw("DELETE") > 0 {
			t.Error("the work was not told, or its lock is free")
		}
		return nil
	})
	wantError(t, err, ErrClosed)
	if node.saw("DELETE /v1/sessions") != 1 {
		t.Fatal("the session is still open")
	}
}

func TestASilentTokenFunctionLeavesItsLastToken(t *testing.T) {
	var calls atomic.Int32
	_, client := startWith(t, Config{TokenFunc: func(ctx context.Context) (string, error) {
		if calls.Add(1) > 1 {
			<-ctx.Done()
		}
		return "made", ctx.Err()
	}})
	_, err := client.Shards(background)
	wantError(t, err, nil)
}

func TestARefusedTokenHasTheTimeoutToBeReplaced(t *testing.T) {
	file := t.TempDir() + "/token"
	wantError(t, os.WriteFile(file, []byte("old"), 0o600), nil)
	node, client := startWith(t, Config{TokenFile: file})
	var refusals atomic.Int32
	node.scripts.Store("/acquire", func(r *http.Request) object {
		if r.Header.Get("Authorization") == "Bearer newer" {
			return nil
		} else if refusals.Add(1) == 3 {
			_ = os.WriteFile(file, []byte("newer"), 0o600)
		}
		return refuse("UNAUTHENTICATED", "")(r)
	})
	_, err := client.Acquire(background, "a")
	wantError(t, err, nil)
}

func TestAFileIsReadAgainAfterAFailedRead(t *testing.T) {
	file, reads := t.TempDir()+"/token", 0
	value := reloaded[int]{files: []string{file}, load: func() (int, error) {
		reads++
		if reads == 2 {
			return 0, errors.New("too many open files")
		}
		return reads, nil
	}}
	var values []int
	for _, content := range []string{"old", "newer", "", ""} {
		if content != "" {
			wantError(t, os.WriteFile(file, []byte(content), 0o600), nil)
		}
		each, _ := value.get()
		values = append(values, each)
	}
	if fmt.Sprint(values) != "[1 1 3 3]" {
		t.Fatal(values)
	}
}

func TestOwnTLSSettingsAndATokenFunctionAreUsed(t *testing.T) {
	fake := &fakeNode{}
	fake.scripts.Store("/", func(r *http.Request) object {
		if r.Header.Get("Authorization") == "Bearer made" {
			return nil
		}
		return refuse("FORBIDDEN", "")(r)
	})
	node := httptest.NewTLSServer(fake)
	defer node.Close()
	t.Setenv("HOLDFAST_TLS_CA", "/absent")
	config := Config{
		Endpoints: []string{node.Listener.Addr().String()},
		TLS:       &tls.Config{RootCAs: x509.NewCertPool()}, Timeout: time.Hour,
	}
	config.TLS.RootCAs.AddCert(node.Certificate())
	config.TokenFunc = func(context.Context) (string, error) { return "", errors.New("no vault") }
	_, err := Connect(background, config)
	wantError(t, err, ErrUnauthenticated)
	config.TokenFunc = func(context.Context) (string, error) { return "made\n", nil }
	client, err := Connect(background, config)
	wantError(t, err, nil)
	wantError(t, client.Close(), nil)
}

type logWriter chan string

func (w logWriter) Write(line []byte) (int, error) {
	w <- string(line)
	return len(line), nil
}

func TestWarningsGoToTheStandardLoggerUnlessItIsSilenced(t *testing.T) {
	written := make(logWriter, 10_000)
	defer log.SetOutput(log.Writer())
	log.SetOutput(written)
	for _, config := range []Config{{Logger: NoLogger}, {}} {
		_, client := startWith(t, config)
		client.SetStopTime(0)
		client.log.debug("own debug message")
		mustAcquire(t, client, fmt.Sprint("own ", config.Logger == nil))
		wantError(t, client.Close(), nil)
	}
	line := ""
	for !strings.Contains(line, "own ") {
		line = <-written
	}
	if !strings.HasSuffix(line, ` locks="[own true]" count="1"`+"\n") {
		t.Fatal(line)
	}
}
