// Command checker lets Porcupine judge the history of a chaos run, one lock at a time.
//
//	checker HISTORY
//
// It prints a report in JSON, and writes Porcupine's pictures of the first histories that were not
// accepted beside HISTORY. It exits with 0 if it found no problem, with 1 if it found one, and with
// 2 if it could not read the history.
package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

const (
	searchTimeout = time.Minute
	// failuresMax ends the check, because one bug breaks many locks.
	failuresMax = 10
)

type report struct {
	// Locks and Calls count what Porcupine accepted.
	Locks int `json:"locks"`
	Calls int `json:"calls"`
	// Unknown counts the calls with an unknown outcome among them.
	Unknown      int      `json:"unknown"`
	Grants       int      `json:"grants"`
	SharedGrants int      `json:"shared_grants"`
	Problems     []string `json:"problems"`
}

// check judges a history. It writes pictures into directory.
func check(operations []operation, directory string, timeout time.Duration) report {
	result := report{Problems: []string{}}
	byName := callsByName(operations)
	var grants []grant
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		calls := byName[name]
		grants = append(grants, grantsOf(name, calls)...)
		if len(result.Problems) >= failuresMax || len(calls) == 0 {
			continue
		}
		found := search(calls, timeout)
		if found.result == porcupine.Ok {
			result.count(calls)
		} else {
			result.Problems = append(result.Problems, describe(name, found, directory))
		}
	}
	result.Problems = append(result.Problems, checkTokens(grants)...)
	result.Problems = append(result.Problems, checkRequests(operations)...)
	return result
}

func (r *report) count(calls []call) {
	r.Locks++
	r.Calls += len(calls)
	for _, each := range calls {
		if each.isUnknown {
			r.Unknown++
		} else if each.kind == granted {
			r.Grants++
			if each.isShared {
				r.SharedGrants++
			}
		}
	}
}

func describe(name string, found finding, directory string) string {
	problem := fmt.Sprintf("%s is not linearizable: no order explains %s", name, found.stuckAt)
	if found.result == porcupine.Unknown {
		problem = name + " is undecided: the search ran out of time"
	}
	picture := filepath.Join(directory, strings.ReplaceAll(name, "/", "-")+".html")
	if err := porcupine.VisualizePath(model, found.info, picture); err != nil {
		return fmt.Sprintf("%s; its picture could not be written: %v", problem, err)
	}
	return fmt.Sprintf("%s; see %s", problem, picture)
}

func run(arguments []string) (report, error) {
	if len(arguments) != 1 || arguments[0] == "--help" {
		return report{}, fmt.Errorf("usage: checker HISTORY")
	}
	file, err := os.Open(arguments[0])
	if err != nil {
		return report{}, err
	}
	defer file.Close()
	operations, err := readOperations(file)
	if err != nil {
		return report{}, fmt.Errorf("%s: %w", arguments[0], err)
	}
	result := check(operations, filepath.Dir(arguments[0]), searchTimeout)
	if result.Grants == 0 && len(result.Problems) == 0 {
		return report{}, fmt.Errorf("%s has no grant, so it shows nothing", arguments[0])
	}
	return result, json.NewEncoder(os.Stdout).Encode(result)
}

func main() {
	result, err := run(os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
	if len(result.Problems) > 0 {
		os.Exit(1)
	}
}
