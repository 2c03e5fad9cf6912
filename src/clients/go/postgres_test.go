// The names with which the PostgreSQL guard checks a lease.

package holdfast

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"
)

func TestTheGuardTakesRelativeNamesButAFullNameComesFirst(t *testing.T) {
	names := []string{"ns/ns/a", "ns/a", "ns/b"}
	lease := &Lease{terms: terms{prefix: "ns/"}, grant: grant{Names: names, Fencing: "required"}}
	var checked []any
	exec := func(_ context.Context, _ string, args ...any) (int, error) {
		if len(args) > 0 {
			checked = append(checked, args[0])
		}
		return 0, nil
	}
	err := GuardPgx(context.Background(), exec, lease, "b", "ns/a")
	if err != nil || fmt.Sprint(checked) != "[ns/a ns/b]" {
		t.Errorf("the guard checked %v, and returned %v", checked, err)
	}
	if err := GuardPgx(context.Background(), exec, lease, "c"); !errors.Is(err, ErrBadRequest) {
		t.Errorf("another lock gave %v", err)
	}
	for _, bad := range []GuardOptions{{Wait: -1}, {IdleTimeout: -1}, {Wait: 1000 * time.Hour}} {
		wantError(t, GuardPgxWith(context.Background(), exec, lease, bad), ErrBadRequest)
	}
}
