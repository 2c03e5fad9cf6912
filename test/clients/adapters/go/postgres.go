//go:build postgres

// The operation "guarded". Only the contention run needs it, and with it a database driver.

package main

import (
	"context"
	"database/sql"

	_ "github.com/lib/pq"

	"holdfast"
)

var database *sql.DB

func init() { guarded = runGuarded }

func runGuarded(ctx context.Context, r request) (_ object, err error) {
	if database == nil {
		if database, err = sql.Open("postgres", r.Database); err != nil {
			return nil, err
		}
	}
	tx, err := database.BeginTx(ctx, nil)
	if err != nil {
		return nil, err
	}
	defer tx.Rollback()
	if err := holdfast.GuardPostgres(ctx, tx, r.lease()); err != nil {
		return nil, err
	}
	var value string
	if err := tx.QueryRowContext(ctx, r.SQL).Scan(&value); err != nil {
		return nil, err
	}
	return object{"value": value}, tx.Commit()
}
