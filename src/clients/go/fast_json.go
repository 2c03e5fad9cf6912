// Reads the answers to batches and acquires in one pass, which encoding/json needs four for.
// With encoding/json, 64 callers reach 0.88 of the rate, and a call takes 1.4 times the CPU time.
//
// Invariant: if a text is accepted here, encoding/json accepts it too and gives the same result.
// The fast path accepts no spaces, escapes, fractions or nulls. For example, the grant of a lock
// whose name has a quote needs an escape, so encoding/json reads it.

package holdfast

import (
	"bytes"
	"encoding/json"
	"unicode/utf8"
)

const (
	fastDepthMax     = 8
	fastDigitsMax    = 18 // No number of this length overflows.
	resultBytesUsual = 150
)

// unmarshal is json.Unmarshal. It names the exact types, because a type that embeds a grant has
// further members.
func unmarshal(text []byte, answer any) error {
	if g, ok := answer.(*grant); ok && g.readFast(text) {
		return nil
	} else if b, ok := answer.(*batchResults); ok && b.readFast(text) {
		return nil
	}
	return json.Unmarshal(text, answer)
}

// hasString says whether the word stands in quotes in the text. An empty word always does.
func hasString(text []byte, word string) bool {
	// A search that began with the quote would stop at every string.
	for from := 1; word != "" && from < len(text); from++ {
		found := bytes.Index(text[from:], []byte(word))
		from += found
		if found < 0 || from+len(word) == len(text) {
			break
		} else if text[from-1] == '"' && text[from+len(word)] == '"' {
			return true
		}
	}
	return word == ""
}

func (g *grant) readFast(text []byte) bool {
	p, read := fastText{text: text}, *g
	isRead := p.object(func(key []byte) bool {
		switch string(key) {
		case "cluster_time":
			return p.number(&read.ClusterTime)
		case "expires_at":
			return p.number(&read.ExpiresAt)
		case "ttl_ms":
			return p.number(&read.TTLMs)
		case "fencing_token":
			return p.number(&read.Token)
		case "hold_ms_max":
			return p.number(&read.HoldMsMax)
		case "lease_id":
			return p.string(&read.ID)
		case "mode":
			return p.string((*string)(&read.Mode))
		case "fencing":
			return p.string(&read.Fencing)
		case "replay":
			return p.boolean(&read.Replay)
		case "names":
			read.Names = []string{}
			return p.list('[', ']', func() bool {
				read.Names = append(read.Names, "")
				return p.string(&read.Names[len(read.Names)-1])
			})
		}
		return p.skip(1)
	})
	if !isRead || p.at < len(text) {
		return false
	}
	*g = read
	return true
}

func (b *batchResults) readFast(text []byte) bool {
	p, read := fastText{text: text}, *b
	isRead := p.object(func(key []byte) bool {
		switch string(key) {
		case "results":
			read.Results = make([]json.RawMessage, 0, len(text)/resultBytesUsual)
			return p.list('[', ']', func() bool {
				from := p.at
				isValue := p.skip(1)
				read.Results = append(read.Results, text[from:p.at])
				return isValue
			})
		case "statuses":
			read.Statuses = make([]int, 0, len(read.Results))
			return p.list('[', ']', func() bool {
				var status int64
				isStatus := p.number(&status) && status < 1000
				read.Statuses = append(read.Statuses, int(status))
				return isStatus
			})
		}
		return p.skip(1)
	})
	if !isRead || p.at < len(text) {
		return false
	}
	*b = read
	return true
}

// fastText is a position in a text. Each method reads one value, or returns false.
type fastText struct {
	text []byte
	at   int
}

// next returns 0 at the end.
func (p *fastText) next() byte {
	if p.at == len(p.text) {
		return 0
	}
	return p.text[p.at]
}

func (p *fastText) take(c byte) bool {
	if p.next() != c {
		return false
	}
	p.at++
	return true
}

func (p *fastText) skipSpaces() {
	for p.next() != 0 && p.next() <= ' ' {
		p.at++
	}
}

// quoted returns the characters of a string.
func (p *fastText) quoted(isKey bool) ([]byte, bool) {
	if !p.take('"') {
		return nil, false
	}
	rest := p.text[p.at:]
	for length, c := range rest {
		if c == '"' {
			p.at += length + 1
			return rest[:length], true
		}
		// encoding/json ignores the case of a key, also beyond ASCII.
		if c < ' ' || c == '\\' || (isKey && (c > '~' || ('A' <= c && c <= 'Z'))) {
			break
		}
	}
	return nil, false
}

// string leaves invalid UTF-8 to encoding/json, which replaces it.
func (p *fastText) string(value *string) bool {
	text, ok := p.quoted(false)
	*value = string(text)
	return ok && utf8.Valid(text)
}

func (p *fastText) number(value *int64) bool {
	from := p.at
	for *value = 0; '0' <= p.next() && p.next() <= '9'; p.at++ {
		*value = *value*10 + int64(p.next()-'0')
	}
	digits := p.at - from
	return digits == 1 || (digits > 1 && digits <= fastDigitsMax && p.text[from] != '0')
}

func (p *fastText) boolean(value *bool) bool {
	word := "false"
	*value = p.next() == 't'
	if *value {
		word = "true"
	}
	if !bytes.HasPrefix(p.text[p.at:], []byte(word)) {
		return false
	}
	p.at += len(word)
	return true
}

func (p *fastText) list(begin, end byte, element func() bool) bool {
	if !p.take(begin) {
		return false
	} else if p.take(end) {
		return true
	}
	for element() {
		if !p.take(',') {
			return p.take(end)
		}
	}
	return false
}

func (p *fastText) object(value func(key []byte) bool) bool {
	return p.list('{', '}', func() bool {
		key, ok := p.quoted(true)
		return ok && p.take(':') && value(key)
	})
}

func (p *fastText) skip(depth int) bool {
	switch p.next() {
	case '"':
		_, ok := p.quoted(false)
		return ok
	case 't', 'f':
		return p.boolean(new(bool))
	case '[':
		return depth < fastDepthMax && p.list('[', ']', func() bool { return p.skip(depth + 1) })
	case '{':
		return depth < fastDepthMax && p.object(func([]byte) bool { return p.skip(depth + 1) })
	}
	return p.number(new(int64))
}
