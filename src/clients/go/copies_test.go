package holdfast

import (
	"crypto/rand"
	"io"
	"strings"
	"testing"
)

// restoredRandom gives each reader the same bytes, as the kernels of two copies may.
type restoredRandom struct{}

func (restoredRandom) Read(bytes []byte) (int, error) {
	for at := range bytes {
		bytes[at] = 7
	}
	return len(bytes), nil
}

func TestCopiesWithTheSameRandomBytesSendDifferentRequestIDs(t *testing.T) {
	defer func(original io.Reader) { rand.Reader = original }(rand.Reader)
	rand.Reader = restoredRandom{}
	node, first := start(t)
	second, err := Connect(background, first.config)
	wantError(t, err, nil)
	defer second.ReleaseAllAndClose()
	node.scripts.Store("/leases?", refuse("SESSION_EXPIRED", ""))
	id := strings.Repeat("0", 32)
	for _, client := range []*Client{first, second} {
		_, err := client.Acquire(background, "a")
		wantError(t, err, nil)
		_, err = client.Resume(background, "hft1."+id+"."+id)
		wantError(t, err, ErrStaleTicket)
	}
	for _, word := range []string{"POST /v1/sessions?", "/take-over", "/acquire"} {
		if count := node.saw(word); count != 2 {
			t.Error(word, "had", count, "different request ids")
		}
	}
}
