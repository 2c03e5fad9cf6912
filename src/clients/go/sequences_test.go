package holdfast

import (
	"context"
	"fmt"
	"math/rand"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"
)

// sequenceNode records the acquires and cancels of a client that has Config.Sequences.
type sequenceNode struct {
	*fakeNode
	mu       sync.Mutex
	acquires map[string][]object // The key is the name of the lock.
}

func startSequences(t *testing.T) (*sequenceNode, *Client) {
	fake, client := startWith(t, Config{Sequences: true})
	fake.takesSequences.Store(true)
	node := &sequenceNode{fakeNode: fake, acquires: map[string][]object{}}
	return node, client
}

// answer gives the attempts for a lock these answers in turn, and then grants it.
func (n *sequenceNode) answer(name string, answers ...script) {
	n.scripts.Store("/locks/"+name+"/", func(r *http.Request) object {
		n.mu.Lock()
		at := len(n.acquires[name])
		n.acquires[name] = append(n.acquires[name], bodyOf(r))
		n.mu.Unlock()
		if at < len(answers) {
			return answers[at](r)
		}
		return nil
	})
}

// sent describes the attempts for a lock.
func (n *sequenceNode) sent(name string) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	var attempts []string
	for _, body := range n.acquires[name] {
		text := fmt.Sprint(body["sequence"], body["acknowledged"])
		if body["request_id"] != nil {
			text = "key"
		} else if body["accepts_hold_max"] != nil {
			text += " accepts"
		}
		attempts = append(attempts, text)
	}
	return strings.Join(attempts, ", ")
}

func (n *sequenceNode) wantSent(t *testing.T, client *Client, name, wanted string) {
	t.Helper()
	if _, isKnown := n.scripts.Load("/locks/" + name + "/"); !isKnown {
		n.answer(name)
	}
	take(t, client, name)
	if sent := n.sent(name); sent != wanted {
		t.Fatalf("%s was sent as %q, and not as %q", name, sent, wanted)
	}
}

func refuseField(code, field string) script {
	return always(object{"error": object{"code": code, "field": field, "outcome": "none"}})
}

func loseAnswer(*http.Request) object {
	return object{"error": object{"code": "UNKNOWN_OUTCOME", "outcome": "unknown"}}
}

func queueSequence(r *http.Request) object {
	return object{"queued": true, "sequence": bodyOf(r)["sequence"], "session_id": "s"}
}

// holdCancels keeps cancels unanswered until the function that it returns is called.
func (n *sequenceNode) holdCancels(leaseID string) (answer func()) {
	open := make(chan struct{})
	n.scripts.Store("/sessions/s/cancel", func(r *http.Request) object {
		select {
		case <-open:
		case <-r.Context().Done():
		}
		sequence := bodyOf(r)["sequences"].([]any)[0]
		result := object{"sequence": sequence, "session_id": "s", "lease_id": leaseID}
		return object{"results": []object{result}}
	})
	return func() { close(open) }
}

func waitUntilSettled(t *testing.T, client *Client) {
	s, _ := client.sessionOf(background, sessionKey{shard: mainShard})
	waitFor(t, "the cancel", func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return len(s.pending) == 0
	})
}

func TestSequencesNeedTheOptionAndTheWordOfTheNodes(t *testing.T) {
	node, client := startSequences(t)
	node.wantSent(t, client, "a", "1 [0]")
	node.wantSent(t, client, "b", "2 [1]")
	node.answer("own")
	_, err := client.Acquire(background, "own", WithDetachable())
	if err != nil || node.sent("own") != "key" {
		t.Fatal("a detachable acquire was sent as", node.sent("own"), err)
	}
	node, client = startSequences(t)
	node.takesSequences.Store(false)
	node.wantSent(t, client, "a", "key")
	node, client = startSequences(t)
	client.config.Sequences = false
	node.wantSent(t, client, "a", "key")
}

func TestOnlyAnAcquireInNoDoubtLeavesItsSequence(t *testing.T) {
	for _, refusal := range []script{
		refuseField("BAD_REQUEST", "acknowledged"), refuseField("LIMIT", "sequence"),
		refuseField("SHARD_MOVING", ""),
	} {
		node, client := startSequences(t)
		node.answer("a", refusal)
		node.wantSent(t, client, "a", "1 [0], key")
		node, client = startSequences(t)
		node.answer("a", loseAnswer, refusal)
		node.wantSent(t, client, "a", "1 [0], 1 [0], 1 [0]")
	}
}

func TestAMaximumHoldIsAcceptedUnderTheSameSequence(t *testing.T) {
	node, client := startSequences(t)
	node.answer("a", refuseField("BAD_REQUEST", "accepts_hold_max"))
	node.wantSent(t, client, "a", "1 [0], 1 [0] accepts")
}

func TestTheAnswerToAnotherSequenceOrSessionIsNoGrant(t *testing.T) {
	node, client := startSequences(t)
	other := func(sequence int, session string) script {
		return always(object{"held": true, "sequence": sequence, "session_id": session})
	}
	refused := object{"code": "LOCK_BUSY", "outcome": "none", "sequence": 1, "session_id": "t"}
	node.answer("sequence", other(12, "s"), other(1, "t"), always(object{"error": refused}))
	node.wantSent(t, client, "sequence", "1 [0], 1 [0], 1 [0], 1 [0]")
}

func TestAWaitIsAcknowledgedOnlyAfterItsResultOrItsCancel(t *testing.T) {
	node, client := startSequences(t)
	answerCancel := node.holdCancels("")
	node.answer("waited", queueSequence, queueSequence, queueSequence, queueSequence)
	_, err := client.Acquire(background, "waited", WithWait(time.Millisecond))
	wantError(t, err, ErrWaitTimeout)
	node.wantSent(t, client, "a", "2 [0]")
	node.answer("b", refuseField("OVERLOADED", ""))
	node.wantSent(t, client, "b", "3 [0 2], 3 [0 2]")
	node.answer("refused", refuseField("FORBIDDEN", ""))
	_, err = client.TryAcquire(background, "refused")
	wantError(t, err, ErrForbidden)
	node.wantSent(t, client, "c", "5 [0 3 4]")
	answerCancel()
	waitUntilSettled(t, client)
	node.wantSent(t, client, "d", "6 [5]")
}

func TestAGrantThatCannotBeConfirmedIsReleasedBeforeItIsAcknowledged(t *testing.T) {
	node, client := startSequences(t)
	answerCancel := node.holdCancels("lost")
	node.answer("lost", always(object{
		"held": true, "replay": true, "lease_id": "lost", "sequence": 1, "session_id": "s",
	}))
	node.scripts.Store("/leases/lost/renew", refuseField("FORBIDDEN", ""))
	_, err := client.TryAcquire(background, "lost")
	wantError(t, err, ErrForbidden)
	node.wantSent(t, client, "a", "2 [0]")
	answerCancel()
	waitUntilSettled(t, client)
	if node.saw("DELETE /v1/leases/lost") == 0 {
		t.Fatal("the lease was not released")
	}
}

func TestAnAbandonedWaitIsReleasedAlthoughItsCancelIsBlocked(t *testing.T) {
	node, client := startSequences(t)
	node.holdCancels("")
	node.answer("waited", queueSequence, queueSequence, queueSequence, queueSequence)
	_, err := client.Acquire(background, "waited", WithWait(time.Millisecond))
	wantError(t, err, ErrWaitTimeout)
	node.results <- object{"sequence": 1, "lease_id": "late"}
	waitUntilSettled(t, client)
	if node.saw("DELETE /v1/leases/late") == 0 {
		t.Fatal("the lease was not released")
	}
}

func TestTheStreamNamesAWaitByItsSequence(t *testing.T) {
	node, client := startSequences(t)
	node.answer("waited", queueSequence, queueSequence, queueSequence)
	go func() {
		node.results <- object{"sequence": 2, "lease_id": "other"}
		node.results <- object{"sequence": 1, "lease_id": "own", "ttl_ms": 4e6, "expires_at": 4e6}
	}()
	lease, err := client.Acquire(background, "waited")
	if err != nil || lease.grant.ID != "own" {
		t.Fatal(lease, err)
	}
}

func TestACallThatLeavesBeforeItIsSentTakesNoNumber(t *testing.T) {
	node, client := startSequences(t)
	take(t, client, "first")
	open := holdBatches(client)
	ctx, cancel := context.WithCancel(background)
	go func() {
		waitFor(t, "the call to queue", func() bool { return queuedOf(client) == 1 })
		cancel()
	}()
	_, err := client.Acquire(ctx, "left")
	wantError(t, err, context.Canceled)
	open()
	node.wantSent(t, client, "a", "2 [1]")
}

// The model is the rule of the cluster, for requests that arrive in any order or not at all.
func TestTheWindowAcknowledgesOnlySettledNumbersAndNeverSticks(t *testing.T) {
	for seed := int64(0); seed < 200; seed++ {
		random, w := rand.New(rand.NewSource(seed)), window{size: 1 + seed%40}
		live, carried := []*pending{}, map[*pending][]int64{}
		isSettled := map[int64]bool{0: true}
		end := func(at int, state numberState) {
			p := live[at]
			w.onCarried(carried[p], random.Intn(3) > 0)
			delete(carried, p)
			w.reach(&p.number, state)
			if state == numberSettled {
				isSettled[p.number.value], live = true, append(live[:at], live[at+1:]...)
			}
		}
		for step := 0; step < 500; step++ {
			if p := new(pending); random.Intn(2) == 0 && w.take(p, 2) {
				live, carried[p] = append(live, p), w.acknowledge(2)
				for at, value := range carried[p] {
					isEarly := !isSettled[value] || value >= live[0].number.value && at == 0
					if isEarly || (at > 0 && value <= carried[p][at-1]) {
						t.Fatal("seed", seed, "acknowledges", carried[p])
					}
				}
			} else if len(live) > 0 {
				at := random.Intn(len(live))
				if w.find(live[at].number.value) != live[at] {
					t.Fatal("seed", seed, "has lost a number")
				}
				end(at, numberQueued+numberState(random.Intn(2)))
			}
		}
		for at := range live {
			end(at, numberQueued)
		}
		if !w.take(new(pending), 2) || len(w.carried) != 0 {
			t.Fatal("seed", seed, "gives no number although nothing is under way")
		}
	}
}

func TestAFullWindowGivesFreeFormIDs(t *testing.T) {
	node, client := startSequences(t)
	take(t, client, "first")
	s, _ := client.sessionOf(background, sessionKey{shard: mainShard})
	s.mu.Lock()
	for s.window.take(new(pending), 0) {
		continue
	}
	s.mu.Unlock()
	node.wantSent(t, client, "a", "key")
}

func TestABacklogOfAcknowledgementsDrainsThroughRefusals(t *testing.T) {
	node, client := startSequences(t)
	take(t, client, "first")
	s, _ := client.sessionOf(background, sessionKey{shard: mainShard})
	s.mu.Lock()
	s.isAcknowledging = true // As with a cluster of 0.6.0, only acquires can acknowledge.
	waits := make([]pending, 1+2*windowMax)
	for at := range waits {
		s.window.take(&waits[at], 0)
		s.window.reach(&waits[at].number, numberQueued)
	}
	for at := range waits[1:] {
		s.window.reach(&waits[1+at].number, numberSettled)
	}
	s.mu.Unlock()
	full := object{"code": "LIMIT", "field": "sequence", "outcome": "none", "cluster_time": 0}
	node.answer("a", always(object{"error": full}))
	take(t, client, "a")
	s.mu.Lock()
	defer s.mu.Unlock()
	if w := &s.window; len(w.unsent) != 2*windowMax-singlesMax+1 || w.limit() != windowMax {
		t.Fatal(len(w.unsent), "numbers are left, and the window has", w.limit())
	}
}

func TestAShrunkWindowGrowsAgain(t *testing.T) {
	w := window{size: 1}
	for count := 0; count <= regrowthCount+1; count++ {
		p := new(pending)
		w.take(p, 0)
		w.reach(&p.number, numberSettled)
	}
	if w.limit() != windowMax {
		t.Fatal("the window has", w.limit())
	}
}

func TestACancelThatANodeCannotServeIsAFaultOfItsRequest(t *testing.T) {
	r := request{expects: "results", cancelsSequences: true, answer: new(cancellations)}
	text := `{"results":[{"error":{"code":"NO_QUORUM","outcome":"none"}}],"statuses":[503]}`
	if fault, _ := r.readAnswer(http.StatusOK, []byte(text)); fault == nil || !fault.isTemporary() {
		t.Fatal("it would not go on to another node:", fault)
	}
}

func TestRefusedAcknowledgementsShrinkTheWindowDespiteABacklog(t *testing.T) {
	w := window{size: 4, known: 9, unsent: []int64{3, 4, 5, 6}}
	w.waits.PushBack(&number{value: 1})
	w.shrink(9, false)
	if w.limit() != 2 {
		t.Fatal("the same numbers would be refused again and again")
	}
}
