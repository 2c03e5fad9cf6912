package holdfast

import (
	"encoding/json"
	"os"
	"testing"
	"time"
)

type retryCase struct {
	Name      string
	Endpoints int
	Once      bool
	GraceMs   int64 `json:"grace_ms"`
	Failures  []struct {
		Kind, Move, Step, Credentials string
		Untried                       bool
		Rounds                        int
		AtMs                          int64 `json:"at_ms"`
		PatienceMs                    int64 `json:"patience_ms"`
		ReadyFailed                   bool  `json:"ready_failed"`
		TooOld                        bool  `json:"too_old"`
	}
}

func TestTheRuleForRetries(t *testing.T) {
	var file struct{ Cases []retryCase }
	text, _ := os.ReadFile("testdata/retry-cases.json")
	if err := json.Unmarshal(text, &file); err != nil || len(file.Cases) == 0 {
		t.Fatal("there are no cases:", err)
	}
	kinds := []string{"wrong shard", "paced", "cut short", "strayed", "failed"}
	moves := []string{"redirect", "stay", "to the ready one", "to the next", "avoid"}
	steps := []string{"at once", "pause", "back off", "end"}
	credentials := []string{"", "refused by some", "refused"}
	for _, c := range file.Cases {
		r := retry{
			timeout: 9 * time.Second, patience: 2 * time.Second, clientTimeout: 10 * time.Second,
			once: c.Once, refusedUntil: forever,
		}
		for at, f := range c.Failures {
			move := moves[r.move(failureKind(indexOf(kinds, f.Kind)), f.ReadyFailed)]
			step := steps[r.step(outlook{
				now: fromMs(f.AtMs), endpoints: c.Endpoints, hasUntried: f.Untried,
				areTooOld: f.TooOld, credentials: refusals(indexOf(credentials, f.Credentials)),
				grace: fromMs(c.GraceMs),
			})]
			isPatient := f.PatienceMs == 0 || r.patience == fromMs(f.PatienceMs)
			isCounted := f.Rounds == 0 || r.rounds == f.Rounds
			if move != f.Move || step != f.Step || !isPatient || !isCounted {
				t.Errorf("%s, failure %d: %s, %s, %+v", c.Name, at, move, step, r)
			}
		}
	}
}

func TestSilenceGivesBackThePatienceThatAContextHasTaken(t *testing.T) {
	r := retry{timeout: 9 * time.Second, patience: 600 * time.Millisecond}
	for _, wantMs := range []int64{1200, 2000, 2000} {
		r.onSilence(2 * time.Second)
		if r.patience != fromMs(wantMs) {
			t.Fatal("the patience is", r.patience)
		}
	}
}
