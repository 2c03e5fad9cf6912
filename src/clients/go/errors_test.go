package holdfast

import (
	"encoding/json"
	"errors"
	"testing"
)

func TestTheReasonSaysThatTLSIsRequired(t *testing.T) {
	for body, want := range map[string]error{
		`{"code":"FORBIDDEN","message":"reworded","reason":"tls_required"}`: ErrTLS,
		`{"code":"FORBIDDEN","message":"reworded","reason":"missing_verb"}`: ErrForbidden,
	} {
		var r refusal
		if err := json.Unmarshal([]byte(body), &r); err != nil {
			t.Fatal(err)
		}
		if err := r.toError(); !errors.Is(err, want) {
			t.Errorf("%s gives %v, not %v", body, err, want)
		}
	}
}
