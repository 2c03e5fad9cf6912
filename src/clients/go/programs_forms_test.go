// Generates the seeded programs, and has the balance to which they deposit.

package holdfast_test

import (
	"math/rand"
	"strings"
)

const dropped = "dropped lease"

var (
	// The client sees the begin and the end of the first three.
	blockForms = []string{
		"WithLock", "WithLocks", "Lead", "Acquire and defer", "Elect and defer", "Resume and defer",
		"inline Acquire and Release", dropped,
	}
	wrapperForms = []string{
		"retry", "goroutine", "cancelled goroutine", "panic and recover", "Goexit",
	}
	leafForms = []string{
		"deposit", "deposit", "check ctx", "check lease", "Verify", "nested acquire",
	}
)

type statement struct {
	form string
	lock string // Only a block has one.
	body []statement
}

func generate(random *rand.Rand, path string, depth int) statement {
	pick := func(forms []string) string { return forms[random.Intn(len(forms))] }
	var s statement
	switch choice := random.Intn(4); {
	case depth == 0 || (choice == 0 && depth < 3):
		s = statement{form: pick(blockForms), lock: path}
		s.body = []statement{{form: "deposit"}}
	case choice == 1 && depth < 3:
		s = statement{form: pick(wrapperForms)}
	default:
		return statement{form: pick(leafForms)}
	}
	for _, branch := range []string{"a", "b"} {
		s.body = append(s.body, generate(random, path+branch, depth+1))
	}
	random.Shuffle(len(s.body), func(a, b int) { s.body[a], s.body[b] = s.body[b], s.body[a] })
	return s
}

func (s statement) text(depth int) string {
	text := strings.Repeat("  ", depth) + s.form + " " + s.lock + "\n"
	for _, each := range s.body {
		text += each.text(depth + 1)
	}
	return text
}

// store is one balance. With isFenced, it checks the token of each read and write.
type store struct {
	isFenced          bool
	mark              int64
	balance, accepted int
}

func (s *store) admits(token int64) bool {
	if token > s.mark {
		s.mark = token
	}
	return !s.isFenced || token == s.mark
}

// deposit returns its second half, which writes.
func (s *store) deposit(token int64) (write func()) {
	isRead, balance := s.admits(token), s.balance
	return func() {
		if isRead && s.admits(token) {
			s.balance, s.accepted = balance+1, s.accepted+1
		}
	}
}
