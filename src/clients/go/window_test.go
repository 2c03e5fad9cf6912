package holdfast

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
)

func numbersOf(words []string) (numbers []int64) {
	for _, word := range words {
		ends := strings.Split(word, "-")
		first, _ := strconv.ParseInt(ends[0], 10, 64)
		last, _ := strconv.ParseInt(ends[len(ends)-1], 10, 64)
		for ; first <= last; first++ {
			numbers = append(numbers, first)
		}
	}
	return numbers
}

type windowCase struct {
	window
	requests map[string][]int64
}

// run takes one step, and returns the numbers that it has found and those that it must find.
func (c *windowCase) run(step string, words []string) (found, wanted []int64) {
	flags := map[bool][]int64{false: {0}, true: {1}}
	states := map[string]numberState{"queued": numberQueued, "settle": numberSettled}
	switch step {
	case "take":
		for range numbersOf(words) {
			p := new(pending)
			c.take(p, singlesMax)
			found = append(found, p.number.value)
		}
		return found, numbersOf(words)
	case "queued", "settle":
		for _, value := range numbersOf(words) {
			c.reach(&c.find(value).number, states[step])
		}
	case "acquire":
		c.requests[words[0]] = c.acknowledge(singlesMax)
		return c.requests[words[0]], numbersOf(words[1:])
	case "acknowledge":
		c.requests[words[0]] = c.acknowledgeLowest()
		return c.requests[words[0]], numbersOf(words[1:])
	case "confirm", "requeue":
		c.onCarried(c.requests[words[0]], step == "confirm")
	case "room":
		return flags[c.hasRoom(singlesMax)], numbersOf(words)
	case "backlog":
		return flags[c.isBacklogged()], numbersOf(words)
	case "unacknowledged":
		return []int64{c.unacknowledged()}, numbersOf(words)
	default:
		panic("unknown step " + step)
	}
	return nil, nil
}

func TestTheWindowFollowsTheSharedCases(t *testing.T) {
	text, err := os.ReadFile("testdata/window-cases.txt")
	cases := strings.Split(string(text), "\ncase ")[1:]
	if len(cases) == 0 {
		t.Fatal("there are no cases", err)
	}
	for _, each := range cases {
		lines := strings.Split(strings.TrimSpace(each), "\n")
		c := windowCase{requests: map[string][]int64{}}
		for _, line := range lines[1:] {
			words := strings.Fields(line)
			found, wanted := c.run(words[0], words[1:])
			if fmt.Sprint(found) != fmt.Sprint(wanted) {
				t.Errorf("%s: %s: found %v", lines[0], line, found)
			}
		}
	}
}
