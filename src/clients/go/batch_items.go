// Writes an acquire or a release as an item of a batch.

package holdfast

const (
	batchPath = "/v1/batch"
	// A node takes 256 items and 64 KiB. The rest is for the first item's acknowledgements.
	batchItemsMax, batchBytesMax = 256, 60 << 10
	batchBytesLeast              = 2 << 10 // Two items with short names fit into this.
	// An item has at most this many bytes beside its texts. JSON writes a byte as at most six.
	itemBytesMax, escapeBytesMax = 500, 6
)

type batchItem struct {
	Acquire *acquireItem `json:"acquire,omitempty"`
	Release *releaseItem `json:"release,omitempty"`
	Secret  string       `json:"session_secret,omitempty"`
}

type acquireItem struct {
	Name string `json:"name"`
	*terms
}

type releaseItem struct {
	LeaseID    string `json:"lease_id"`
	Unfinished bool   `json:"unfinished,omitempty"`
	Unused     bool   `json:"unused,omitempty"`
}

// isItem says whether a batch can carry the request. One that was redirected after a move cannot.
func isItem(r *request) bool {
	return r.subject != "" && !r.query.Has("checked_epoch") &&
		itemBytes(r) <= batchBytesMax/4
}

// itemBytes returns an upper bound.
func itemBytes(r *request) int {
	texts := len(r.subject)
	if t, isAcquire := r.body.(*terms); isAcquire {
		texts += len(t.Metadata) + len(t.Owner) + len(t.Within)
		for _, name := range t.MoreNames {
			texts += len(name) + 1
		}
	}
	return itemBytesMax + escapeBytesMax*texts
}

// itemOf leaves out the session's secret if the batch has it in its header.
func itemOf(r *request, batchSecret string) (item batchItem) {
	t, isAcquire := r.body.(*terms)
	if !isAcquire {
		has := func(kind releaseKind) bool { return r.query.Has(string(kind)) }
		return batchItem{Release: &releaseItem{r.subject, has(unfinished), has(unused)}}
	}
	item.Acquire = &acquireItem{r.subject, t}
	if r.secret != batchSecret {
		item.Secret = r.secret
	}
	return item
}
