package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// In these histories, each request is answered before the next one is sent, and every TTL is 1,000.
// The first number of a helper is the cluster time of the reply.

func answered(kind string, now int64, code int, token, deadline int64) operation {
	reply := answer{ClusterTime: now, Code: code, Token: token, Deadline: deadline}
	o := lost(kind, token)
	o.Unanswered, o.Answers = 0, []answer{reply}
	return o
}

func acquire(now, token int64) operation {
	return answered("acquire", now, codeOK, token, now+1000)
}

func renew(now, token int64) operation   { return answered("renew", now, codeOK, token, now+1000) }
func release(now, token int64) operation { return answered("release", now, codeOK, token, 0) }

func get(now, token, deadline int64) operation {
	return answered("get", now, codeOK, token, deadline)
}

func lost(kind string, token int64) operation {
	return operation{Kind: kind, Lock: "a", TTLMs: 1000, AboutToken: token, Unanswered: 1}
}

func shared(o operation) operation {
	o.IsShared = true
	return o
}

func named(name string, o operation) operation {
	o.Lock = name
	return o
}

func withID(id string, o operation) operation {
	o.ID = id
	return o
}

func cancel(target string, now, token, deadline int64) operation {
	o := answered("cancel", now, codeOK, token, deadline)
	o.Target = target
	return o
}

// both gives one request the answers of two.
func both(first, second operation) operation {
	first.Answers = append(first.Answers, second.Answers...)
	return about(0, withID("r", first))
}

func about(token int64, o operation) operation {
	o.AboutToken = token
	return o
}

func inSession(o operation) operation {
	o.Session = "s"
	return o
}

func ofSession(kind string, now int64) operation {
	return named("", inSession(answered(kind, now, codeOK, 0, now+5000)))
}

func inOtherShard(o operation) operation {
	o.Answers[0].Shard = 1
	return o
}

func judge(t *testing.T, operations []operation, timeout time.Duration) (report, string) {
	for at := range operations {
		operations[at].SentUs = int64(10 * at)
		for each := range operations[at].Answers {
			operations[at].Answers[each].AtUs = int64(10*at + 5)
		}
	}
	directory := t.TempDir()
	return check(operations, directory, timeout), directory
}

func TestPossibleHistoriesAreAccepted(t *testing.T) {
	for name, operations := range map[string][]operation{
		"a grant after a release": {acquire(0, 1), release(1, 1), get(1, 0, 0), acquire(2, 3)},
		"a grant at the deadline": {acquire(0, 1), acquire(1000, 3)},
		"two readers":             {shared(acquire(0, 1)), shared(acquire(1, 2)), get(2, 1, 1000)},
		"a lost renewal extends":  {acquire(0, 1), lost("renew", 1), get(1500, 1, 1900)},
		"or it does not":          {acquire(0, 1), lost("renew", 1), acquire(1000, 3)},
		"a lost release frees":    {acquire(0, 1), lost("release", 1), acquire(5, 3)},
		"a lost acquire holds":    {lost("acquire", 0), get(5, 7, 1002), get(6, 7, 1002)},
		"a session renews": {
			inSession(acquire(0, 1)), ofSession("session-renew", 900), get(1500, 1, 1900),
		},
		"a session closes": {inSession(acquire(0, 1)), ofSession("close", 5), acquire(6, 3)},
		"a move after an expiry": {
			acquire(0, 1), inOtherShard(acquire(7, 9)), named("b", get(1000, 0, 0)),
		},
	} {
		result, _ := judge(t, operations, time.Minute)
		if len(result.Problems) > 0 || result.Locks == 0 {
			t.Errorf("%s: %+v", name, result)
		}
	}
}

func TestImpossibleHistoriesAreRejectedWithAPicture(t *testing.T) {
	for name, operations := range map[string][]operation{
		"a grant beside a silent holder": {acquire(0, 1), acquire(999, 3)},
		"a grant before a new deadline":  {acquire(0, 1), renew(500, 1), acquire(1200, 3)},
		"a lost renewal ends nothing":    {acquire(0, 1), lost("renew", 1), acquire(999, 3)},
		"nor does it last for ever":      {acquire(0, 1), lost("renew", 1), get(2000, 1, 2001)},
		"a writer beside a reader":       {shared(acquire(0, 1)), acquire(5, 2)},
		"a reader beside a writer":       {acquire(0, 1), shared(acquire(5, 2))},
		"a read misses a grant":          {acquire(5, 1), get(5, 0, 0)},
		"a read misses a release":        {acquire(0, 1), release(5, 1), get(5, 1, 1000)},
		"a read misses a renewal":        {acquire(0, 1), renew(5, 1), get(5, 1, 1000)},
		"time runs backwards":            {get(5, 0, 0), get(4, 0, 0)},
		"a holder that nobody asked for": {get(5, 7, 1002)},
		"one lost acquire holds twice":   {lost("acquire", 0), get(5, 7, 1002), get(2000, 9, 2500)},
		"a renewal after the deadline":   {acquire(0, 1), renew(1000, 1)},
		"a release after the deadline":   {acquire(0, 1), release(1000, 1)},
		"a live lease is stale": {
			acquire(0, 1), answered("renew", 5, codeStaleLease, 1, 0),
		},
		"a free lock is busy":       {answered("acquire", 5, codeLockBusy, 0, 0)},
		"a deadline beyond the TTL": {answered("acquire", 0, codeOK, 1, 1001)},
		"a session's lease ends early": {
			inSession(acquire(0, 1)), ofSession("session-renew", 900), acquire(1500, 3),
		},
		"a session revives a lease": {
			inSession(acquire(0, 1)), ofSession("session-renew", 1000), get(1500, 1, 2000),
		},
		"a move beside a silent holder": {
			acquire(0, 1), inOtherShard(acquire(7000, 9)), named("b", get(999, 0, 0)),
		},
		"a lost acquire does not end a lease early": {
			acquire(0, 1), lost("acquire", 0), inOtherShard(acquire(7, 9)),
			named("b", get(5, 0, 0)),
		},
		"a read is older than another name's reply": {
			acquire(0, 1), named("b", acquire(5000, 2)), get(500, 1, 1000),
		},
		"a grant beside one that a cancel showed": {
			withID("w", lost("acquire", 0)), cancel("w", 5, 1, 1000), acquire(6, 3),
		},
		"a lost acquire outlasts its TTL": {lost("acquire", 0), get(5, 7, 9999)},
		"a token falls in a move": {
			acquire(0, 5), release(1, 5), inOtherShard(acquire(7, 2)),
		},
	} {
		result, directory := judge(t, operations, time.Minute)
		if len(result.Problems) != 1 || !strings.Contains(result.Problems[0], "not linearizable") {
			t.Errorf("%s: %+v", name, result)
		}
		if _, err := os.Stat(filepath.Join(directory, "a.html")); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestTokensAndRequestIDsAreCheckedAcrossNames(t *testing.T) {
	for wanted, operations := range map[string][]operation{
		"token 4 was granted twice":               {acquire(0, 4), named("b", acquire(0, 4))},
		"token 3 for b was granted after token 4": {acquire(0, 4), named("b", acquire(0, 3))},
		"token 7 was granted twice": {
			named("b", acquire(0, 7)), lost("acquire", 0), get(5, 7, 1002),
		},
		"token 2 for a was granted after token 7": {
			named("b", acquire(0, 7)), lost("acquire", 0), get(5, 2, 1002),
		},
		"request r had two results": {both(shared(acquire(0, 1)), acquire(1, 2))},
		"r had two results": {
			acquire(0, 1), both(answered("acquire", 5, codeLockBusy, 1, 1000), acquire(1000, 3)),
		},
		"of token 1 was answered for token 2": {acquire(0, 1), about(1, renew(5, 2))},
	} {
		result, _ := judge(t, operations, time.Minute)
		if !strings.Contains(strings.Join(result.Problems, "\n"), wanted) {
			t.Errorf("%s: %+v", wanted, result)
		}
	}
}

func TestAnUndecidedSearchIsAProblem(t *testing.T) {
	// Only trying all subsets of the lost requests shows that none explains the read.
	var operations []operation
	for token := range int64(60) {
		operations = append(operations, lost("release", token+1))
	}
	result, _ := judge(t, append(operations, get(5, 7, 1002)), time.Millisecond)
	if len(result.Problems) != 1 || !strings.Contains(result.Problems[0], "undecided") {
		t.Errorf("%+v", result)
	}
}

func TestALineThatIsNotUnderstoodIsRefused(t *testing.T) {
	const good = `{"operation":{"kind":"get","lock":"a","sentUs":5,"unanswered":0,` +
		`"answers":[{"atUs":6,"code":0}]}}`
	if _, err := readOperations(strings.NewReader(good + "\n{\"belief\":{}}\n")); err != nil {
		t.Error(err)
	}
	for right, wrong := range map[string]string{
		`"operation"`: `"operaton"`, `"get"`: `"read"`, `"a"`: `""`, `"sentUs":5`: `"sentUs":0`,
		`"unanswered":0`: `"unanswered":-1`, `"atUs":6`: `"atUs":4`, `"code":0`: `"code":999`,
		`]}}`: ``,
	} {
		text := good + "\n" + strings.Replace(good, right, wrong, 1)
		_, err := readOperations(strings.NewReader(text))
		if err == nil || !strings.HasPrefix(err.Error(), "line 2: ") {
			t.Errorf("%s: %v", wrong, err)
		}
	}
}
