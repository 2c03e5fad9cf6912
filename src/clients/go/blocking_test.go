// Code of the program that blocks delays neither a renewal nor the news of a loss.

package holdfast

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// blocker is a Logger too. It blocks during renewAndLose.
type blocker struct {
	isOn  atomic.Bool
	calls atomic.Int32
}

func (b *blocker) block() {
	if b.isOn.Load() {
		b.calls.Add(1)
	}
	for b.isOn.Load() {
		time.Sleep(5 * time.Millisecond)
	}
}

func (b *blocker) Debug(string, ...any) { b.block() }

func (b *blocker) Warn(string, ...any) { b.block() }

func (b *blocker) renewAndLose(t *testing.T, node *fakeNode, client *Client) {
	lease, err := client.Acquire(background, "a")
	wantError(t, err, nil)
	b.isOn.Store(true)
	defer b.isOn.Store(false)
	node.scripts.Store("/leases/a/renew", refuse("STALE_LEASE", "forced"))
	node.scripts.Store("/sessions/s/renew", refuse("NO_QUORUM", ""))
	client.pool.dropIdle()
	go func() {
		lease.session.renewInBackground()
		node.scripts.Delete("/sessions/s/renew")
		lease.session.renewInBackground()
	}()
	waitFor(t, "the loss", func() bool { return lease.Err() != nil && b.calls.Load() > 0 })
	if calls := b.calls.Load(); calls != 1 {
		t.Fatal(calls, "calls are blocked")
	}
}

func TestCodeThatBlocksDelaysNoRenewalOrLoss(t *testing.T) {
	var logger, hook, source blocker
	onActivity := func(a Activity) {
		if a.Name == "" {
			hook.block()
		}
	}
	token := func(context.Context) (string, error) {
		source.block()
		return "made", nil
	}
	for name, each := range map[string]struct {
		*blocker
		Config
	}{
		"logger": {&logger, Config{Logger: &logger}},
		"hook":   {&hook, Config{OnActivity: onActivity}},
		"token":  {&source, Config{TokenFunc: token}},
	} {
		t.Run(name, func(t *testing.T) {
			node, client := startWith(t, each.Config)
			each.renewAndLose(t, node, client)
		})
	}
}

func TestACertificateFunctionThatBlocksLeavesItsLastCertificate(t *testing.T) {
	var b blocker
	node := &fakeNode{}
	node.Server = httptest.NewUnstartedServer(node)
	node.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	node.StartTLS()
	defer node.Close()
	own := &tls.Config{RootCAs: x509.NewCertPool()}
	own.RootCAs.AddCert(node.Certificate())
	own.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		b.block()
		return &node.TLS.Certificates[0], nil
	}
	config := Config{Endpoints: []string{node.URL}, TLS: own, Timeout: time.Hour}
	client, err := Connect(background, config)
	wantError(t, err, nil)
	defer client.ReleaseAllAndClose()
	b.renewAndLose(t, node, client)
}

func TestAMissingTokenFileGivesAWarning(t *testing.T) {
	file, logged := t.TempDir()+"/token", make(logLines, 100)
	wantError(t, os.WriteFile(file, []byte("old"), 0o600), nil)
	_, client := startWith(t, Config{TokenFile: file, Logger: logged})
	wantError(t, os.Remove(file), nil)
	waitFor(t, "the warning", func() bool {
		_, err := client.Shards(background)
		wantError(t, err, nil)
		return len(logged) > 0 && strings.Contains(<-logged, "cannot read the token")
	})
}

func TestCallersThatBlockInTokenFuncAffectNoOtherRequest(t *testing.T) {
	type tokenKey struct{}
	var b blocker
	node, client := startWith(t, Config{TokenFunc: func(ctx context.Context) (string, error) {
		if token, ok := ctx.Value(tokenKey{}).(string); ok {
			b.block()
			return token, nil
		}
		return "service", nil
	}})
	lease, err := client.Acquire(background, "a")
	wantError(t, err, nil)
	b.isOn.Store(true)
	defer b.isOn.Store(false)
	ctx, lanes := context.WithValue(background, tokenKey{}, "alice"), client.lanes.limit()
	for count := 0; count < lanes; count++ {
		go func() { _, _ = client.Acquire(ctx, newKey()) }()
	}
	waitFor(t, "the callers", func() bool {
		if node.saw("acquire") > 1 {
			t.Fatal("a request was sent without its caller's token")
		}
		return int(b.calls.Load()) == lanes
	})
	node.scripts.Store("/leases/a/renew", refuse("STALE_LEASE", "forced"))
	go lease.session.renewInBackground()
	waitFor(t, "the loss", func() bool { return lease.Err() != nil })
}

func TestAPanicOfTokenFuncReachesOnlyItsCaller(t *testing.T) {
	var isBroken atomic.Bool
	_, client := startWith(t, Config{TokenFunc: func(context.Context) (string, error) {
		if isBroken.Load() {
			panic("no vault")
		}
		return "made", nil
	}})
	lease, err := client.Acquire(background, "a")
	wantError(t, err, nil)
	isBroken.Store(true)
	lease.session.renewInBackground()
	defer func() { _ = recover() }()
	t.Error("no panic, but", lease.Verify(background))
}

func TestASlowCertificateFunctionReplacesARefusedCertificate(t *testing.T) {
	var isRotated atomic.Bool
	node := &fakeNode{}
	node.Server = httptest.NewUnstartedServer(node)
	node.TLS = &tls.Config{ClientAuth: tls.RequestClientCert}
	node.TLS.VerifyConnection = func(state tls.ConnectionState) error {
		if isRotated.Load() && len(state.PeerCertificates) == 0 {
			return os.ErrPermission
		}
		return nil
	}
	node.StartTLS()
	defer node.Close()
	own := &tls.Config{RootCAs: x509.NewCertPool()}
	own.RootCAs.AddCert(node.Certificate())
	own.GetClientCertificate = func(r *tls.CertificateRequestInfo) (*tls.Certificate, error) {
		if !isRotated.Load() {
			return &tls.Certificate{}, nil
		}
		sleep(r.Context(), 3*sourceSlowTime)
		return &node.TLS.Certificates[0], r.Context().Err()
	}
	config := Config{Endpoints: []string{node.URL}, TLS: own, Timeout: time.Hour}
	client, err := Connect(background, config)
	wantError(t, err, nil)
	defer client.ReleaseAllAndClose()
	lease, err := client.Acquire(background, "a")
	wantError(t, err, nil)
	isRotated.Store(true)
	defer isRotated.Store(false)
	client.pool.dropIdle()
	for attempts := 0; node.saw("/sessions/s/renew") == 0; attempts++ {
		if attempts == 10 {
			t.Fatal("no renewal had the new certificate")
		}
		lease.session.renewInBackground()
	}
}
