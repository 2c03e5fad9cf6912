// The PostgreSQL guard, on a transaction of any driver for database/sql.

package holdfast

import (
	"context"
	"database/sql"
	"fmt"
	"sort"
	"strings"
)

// GuardPostgres fails with ErrStaleToken, and aborts the transaction, if a later holder of the lock
// has used the database. Call it first in the transaction. Later holders then wait until that ends.
// For a set, it checks all locks unless you give names.
//
// Install the guard once with "holdfast guard migrate --postgres URL".
func GuardPostgres(ctx context.Context, tx *sql.Tx, lease *Lease, names ...string) error {
	if tx == nil || lease == nil {
		return badRequest("give a transaction and a lease")
	} else if lease.Mode() == Semaphore || lease.grant.Fencing != "required" {
		return badRequest("the token of a semaphore or of a best-effort lease cannot be guarded")
	}
	for _, name := range names {
		if indexOf(lease.grant.Names, name) < 0 {
			return badRequest("the lease is not on %q", name)
		}
	}
	if names = append([]string{}, names...); len(names) == 0 {
		names = lease.Names()
	}
	sort.Strings(names) // One order keeps two transactions from deadlocking on the marks.
	for _, name := range names {
		_, err := tx.ExecContext(ctx, "SELECT holdfast.guard($1, $2, $3)", name, lease.Token(), string(lease.Mode()))
		// Drivers have no common way to report the SQLSTATE, but the guard's message has the code.
		if err != nil && strings.Contains(err.Error(), "STALE_TOKEN: ") {
			return newError("STALE_TOKEN", "the database has seen a newer token than that of the %v", lease).wrapping(err)
		} else if err != nil {
			return fmt.Errorf("holdfast: the guard, which holdfast guard migrate installs, failed: %w", err)
		}
	}
	return nil
}
