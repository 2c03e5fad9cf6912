// Makes request ids. The cluster answers a known id with its earlier result, so two callers with
// the same id would share a session or a lease.

package holdfast

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"time"
)

var loadedAt = time.Now()

// newKey adds both clocks to fresh random bytes, because copies of a process that are restored from
// one snapshot may all get the same bytes from their kernels. The sum is as random as the bytes.
func newKey() string {
	var key [16]byte
	if _, err := rand.Read(key[:]); err != nil {
		panic("holdfast: no random numbers: " + err.Error())
	}
	t, order := time.Now(), binary.LittleEndian
	order.PutUint64(key[:8], order.Uint64(key[:8])+uint64(t.UnixNano()))
	order.PutUint64(key[8:], order.Uint64(key[8:])+uint64(t.Sub(loadedAt)))
	return hex.EncodeToString(key[:])
}
