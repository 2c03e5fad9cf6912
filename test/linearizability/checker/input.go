package main

// Reads the history of a chaos run (test/sim/history.ts). It refuses what it does not understand,
// because a call that was dropped in silence could be the one that shows a bug.

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
)

// The codes of docs/reference/errors.md.
const (
	codeOK          = 0
	codeLockBusy    = 10
	codeWaitTimeout = 11
	codeCancelled   = 12
	codeStaleLease  = 17
	codeConflict    = 20
	codeMax         = 51
)

type answer struct {
	AtUs, ClusterTime, Token, Deadline int64
	Code, Shard                        int
	IsReplay                           bool
}

// operation is one request id, however often it was sent.
type operation struct {
	Client, ID, Kind, Lock, Session, Target string
	SentUs, TTLMs, AboutToken               int64
	IsShared                                bool
	Unanswered                              int
	Answers                                 []answer
}

var (
	kindsOnLocks    = []string{"acquire", "renew", "release", "cancel", "get", "force-release"}
	kindsOnSessions = []string{"open", "session-renew", "close"}
)

func readOperations(input io.Reader) ([]operation, error) {
	var operations []operation
	lines := bufio.NewScanner(input)
	lines.Buffer(nil, 16<<20)
	for number := 1; lines.Scan(); number++ {
		var line struct {
			Operation *operation
			// A belief is about true time, which Holdfast's own checkers judge.
			Belief *struct{}
		}
		err := json.Unmarshal(lines.Bytes(), &line)
		if err == nil && line.Belief != nil {
			continue
		}
		if err == nil {
			err = line.Operation.validate()
		}
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", number, err)
		}
		operations = append(operations, *line.Operation)
	}
	return operations, lines.Err()
}

func (o *operation) validate() error {
	switch {
	case o == nil:
		return errors.New("it is neither an operation nor a belief")
	case !slices.Contains(kindsOnLocks, o.Kind) && !slices.Contains(kindsOnSessions, o.Kind):
		return fmt.Errorf("the kind %q is unknown", o.Kind)
	case slices.Contains(kindsOnLocks, o.Kind) && o.Lock == "":
		return errors.New("it has no lock")
	case o.SentUs <= 0 || o.Unanswered < 0:
		return errors.New("sentUs must be above 0, and unanswered must not be below 0")
	}
	for _, a := range o.Answers {
		if a.AtUs < o.SentUs {
			return errors.New("an answer precedes its request")
		}
		if a.Shard < 0 || a.Shard >= shardsMax || a.Code < 0 || a.Code > codeMax {
			return fmt.Errorf("the shard %d or the code %d is unknown", a.Shard, a.Code)
		}
	}
	return nil
}
