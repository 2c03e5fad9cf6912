// The conformance suite adds this file to its copy of the Go client, whose clock then calls
// skipped.

package holdfast

import (
	"os"
	"strconv"
	"time"
)

var skippedFile = os.Getenv("TEST_SKIPPED_MS_FILE")

// skipped returns the time that the suite has skipped so far.
func skipped() time.Duration {
	if skippedFile == "" {
		return 0
	}
	text, err := os.ReadFile(skippedFile)
	if err != nil {
		panic(err)
	}
	ms, err := strconv.ParseInt(string(text), 10, 64)
	if err != nil {
		panic(err)
	}
	return time.Duration(ms) * time.Millisecond
}
