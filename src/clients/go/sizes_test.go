// A wrong endpoint or file is not read whole.

package holdfast

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestALongAnswerIsRefused(t *testing.T) {
	source := strings.NewReader(strings.Repeat(" ", 40<<20))
	_, err := readBody(&http.Response{Body: io.NopCloser(source), ContentLength: -1})
	if err == nil || !strings.Contains(err.Error(), "longer than 32 MiB") || source.Len() == 0 {
		t.Fatal(err)
	}
}

func TestALongLineEndsAStream(t *testing.T) {
	source := strings.NewReader(strings.Repeat(" ", 40<<20))
	lines := &stream{request: &request{}, lines: linesOf(source)}
	if _, err := lines.next(time.Hour, nil); err == nil || source.Len() == 0 {
		t.Fatal("the line was read to its end:", err)
	}
}

func TestALargeFileIsRefused(t *testing.T) {
	file := filepath.Join(t.TempDir(), "dump")
	if err := os.WriteFile(file, make([]byte, 5<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := readText(file); err == nil || !strings.Contains(err.Error(), "larger than 4 MiB") {
		t.Fatal(err)
	}
}
