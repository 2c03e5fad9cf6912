// The PostgreSQL guard, on a transaction of pgx or of any driver for database/sql.

package holdfast

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math"
	"sort"
	"strings"
	"time"
)

// GuardOptions limits how long a guarded transaction waits for others, and can block them.
type GuardOptions struct {
	// Wait bounds the wait for an earlier holder's transaction. The guard then fails with the
	// driver's error for SQLSTATE 55P03. The default is your lock_timeout, or else 20 s.
	Wait time.Duration
	// IdleTimeout has PostgreSQL end the transaction once it is idle for this long, so that a
	// paused process cannot block the next holder. The default is 10 s, or your own
	// idle_in_transaction_session_timeout if that is shorter.
	IdleTimeout time.Duration
}

// statement saves lock_timeout, and sets the limits until the transaction ends.
func (o GuardOptions) statement() (string, error) {
	for _, limit := range []time.Duration{o.Wait, o.IdleTimeout} {
		if limit < 0 || limit > math.MaxInt32*time.Millisecond {
			return "", badRequest("a limit of the guard is %v; give 0 to 24 days", limit)
		}
	}
	wait := "coalesce(nullif(own, '0'), '20s')"
	if o.Wait > 0 {
		wait = fmt.Sprintf("'%d'", toMs(o.Wait))
	}
	idle := "CASE WHEN idle::interval BETWEEN '1 ms' AND '10 s' THEN idle ELSE '10s' END"
	if o.IdleTimeout > 0 {
		idle = fmt.Sprintf("'%d'", toMs(o.IdleTimeout))
	}
	// OFFSET 0 makes PostgreSQL read the settings before they are replaced.
	return fmt.Sprintf(`SELECT set_config('holdfast.lock_timeout', own, true),
  set_config('lock_timeout', %s, true),
  set_config('idle_in_transaction_session_timeout', %s, true)
  FROM (SELECT current_setting('lock_timeout') AS own,
    current_setting('idle_in_transaction_session_timeout') AS idle OFFSET 0) AS former`,
		wait, idle), nil
}

// GuardPostgres fails with ErrStaleToken, and aborts the transaction, if a later holder of the lock
// has used the database. Call it first in the transaction. Later holders then wait until that ends.
// For a set, it checks all locks unless you give names. Each is a full name, or else one relative
// to the lease's namespace. PostgreSQL ends the transaction if it is idle for 10 s.
//
// Install the guard once with "holdfast guard migrate --postgres URL".
func GuardPostgres(ctx context.Context, tx *sql.Tx, lease *Lease, names ...string) error {
	return GuardPostgresWith(ctx, tx, lease, GuardOptions{}, names...)
}

// GuardPostgresWith is GuardPostgres with options.
func GuardPostgresWith(
	ctx context.Context, tx *sql.Tx, lease *Lease, options GuardOptions, names ...string,
) error {
	if tx == nil || lease == nil {
		return badRequest("give a transaction and a lease")
	}
	return guardNames(lease, options, names, nil, func(query string, args ...any) error {
		_, err := tx.ExecContext(ctx, query, args...)
		return err
	})
}

// GuardPgx is GuardPostgres for pgx v4 and v5. Give it the Exec method of your transaction:
//
//	err := holdfast.GuardPgx(ctx, tx.Exec, lease)
//
// It fails with ErrBadRequest for a pool, and for a connection outside a transaction.
func GuardPgx[CommandTag any](
	ctx context.Context, exec func(context.Context, string, ...any) (CommandTag, error),
	lease *Lease, names ...string,
) error {
	return GuardPgxWith(ctx, exec, lease, GuardOptions{}, names...)
}

// GuardPgxWith is GuardPgx with options.
func GuardPgxWith[CommandTag any](
	ctx context.Context, exec func(context.Context, string, ...any) (CommandTag, error),
	lease *Lease, options GuardOptions, names ...string,
) error {
	if exec == nil || lease == nil {
		return badRequest("give the Exec method of a transaction, and a lease")
	}
	// A savepoint fails outside a transaction, where the check would not last until the write.
	probes := []string{"SAVEPOINT holdfast_guard", "RELEASE SAVEPOINT holdfast_guard"}
	return guardNames(lease, options, names, probes, func(query string, args ...any) error {
		_, err := exec(ctx, query, args...)
		return err
	})
}

// guardNames checks its arguments, runs the probes, and then checks the token for each name.
func guardNames(
	lease *Lease, options GuardOptions, names, probes []string,
	exec func(query string, args ...any) error,
) error {
	limits, err := options.statement()
	if err != nil {
		return err
	}
	if lease.Mode() == Semaphore || lease.grant.Fencing != "required" {
		return badRequest("the token of a semaphore or of a best-effort lease cannot be guarded")
	}
	names = append([]string{}, names...)
	for at, name := range names {
		if indexOf(lease.grant.Names, name) < 0 && name != "" {
			names[at] = lease.terms.prefix + name
		}
		if indexOf(lease.grant.Names, names[at]) < 0 {
			return badRequest("the lease is not on %q", name)
		}
	}
	if len(names) == 0 {
		names = lease.Names()
	}
	for _, probe := range append(probes, limits) {
		var failure interface{ SQLState() string }
		if err := exec(probe); errors.As(err, &failure) && failure.SQLState() == "25P01" {
			return badRequest("the guard needs a transaction, but none has begun; give tx.Exec").
				wrapping(err)
		} else if err != nil {
			return fmt.Errorf("holdfast: the guard cannot use the transaction: %w", err)
		}
	}
	sort.Strings(names) // One order keeps two transactions from deadlocking on the marks.
	for at, name := range names {
		then := "1"
		if at == len(names)-1 {
			then = "set_config('lock_timeout', current_setting('holdfast.lock_timeout'), true)"
		}
		query := "SELECT " + then + " FROM holdfast.guard($1, $2, $3)"
		if err := exec(query, name, lease.Token(), string(lease.Mode())); err != nil {
			return guardError(err, lease)
		}
	}
	return nil
}

// guardError reads the message, because drivers have no common way to report the SQLSTATE.
func guardError(err error, lease *Lease) error {
	var failure interface{ SQLState() string }
	switch {
	case strings.Contains(err.Error(), "STALE_TOKEN: "):
		return newError(
			"STALE_TOKEN", "the database has seen a newer token than that of the %v", lease,
		).wrapping(err)
	case errors.As(err, &failure) && failure.SQLState() == "55P03":
		return fmt.Errorf("holdfast: an earlier holder's transaction still locks the mark: %w", err)
	}
	return fmt.Errorf("holdfast: the guard, which holdfast guard migrate installs, failed: %w", err)
}
