package holdfast

import (
	"bytes"
	"encoding/json"
	"math/rand"
	"reflect"
	"strings"
	"testing"
)

const (
	nodesGrant = `{"name":"é東京","lease_id":"1e531afe988721533cbe19567c82af09","revision":9,` +
		`"fencing_token":513191,"expires_at":84839,"ttl_ms":1000,"hold_ms_max":7,` +
		`"fencing":"required","mode":"shared","names":["é東京","b/c"],"cluster_time":83839,` +
		`"replay":true,"request_id":"e5dc88c2","held":true}`
	nodesBatch = `{"results":[` + nodesGrant + `,{"released":true},` +
		`{"error":{"code":"LOCK_BUSY","holders":[]}}],"statuses":[200,200,409]}`
)

var jsonPieces = strings.Fields(`" \ \" \u0061 , : { } [ ] 0 7 - . e true false null é A ` +
	`"ttl_ms":5, "TTL_MS":5, "names":[], "names":["z"], "Results":[], "statuses":[1], ` +
	`"ttl_mſ":5, 99999999999999999999 [[[[[[[[[[]]]]]]]]]] ` + "\x00 \xff")

// mutated replaces a few short parts of the text, most often by nothing or a piece of JSON.
func mutated(random *rand.Rand, text string) []byte {
	for edits := 1 + random.Intn(2); edits > 0; edits-- {
		from := random.Intn(len(text) + 1)
		to := lesser(len(text), from+random.Intn(2)*random.Intn(8))
		pieces := []string{"", " ", jsonPieces[random.Intn(len(jsonPieces))]}
		text = text[:from] + pieces[lesser(2, random.Intn(6))] + text[to:]
	}
	return []byte(text)
}

func checkLikeEncodingJSON[T any](t *testing.T, text string, readFast func(*T, []byte) bool) {
	if !readFast(new(T), []byte(text)) {
		t.Fatalf("a node's answer takes the slow path: %s", text)
	}
	random, accepted := rand.New(rand.NewSource(1)), 0
	for round, given := 0, []byte(text); round < 50_000; round++ {
		var got, want T
		if readFast(&got, given) {
			accepted++
			if err := json.Unmarshal(given, &want); err != nil {
				t.Fatalf("accepted %q, but: %v", given, err)
			}
		}
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("%q gives %+v instead of %+v", given, got, want)
		}
		given = mutated(random, text)
	}
	if accepted < 1000 {
		t.Fatalf("only %d changed texts were compared", accepted)
	}
}

func TestFastGrantIsThatOfEncodingJSON(t *testing.T) {
	checkLikeEncodingJSON(t, nodesGrant, (*grant).readFast)
}

func TestFastBatchIsThatOfEncodingJSON(t *testing.T) {
	checkLikeEncodingJSON(t, nodesBatch, (*batchResults).readFast)
}

// A field that is added to grant must be added to readFast, and so to the text that tests it.
func TestFastGrantHasEveryField(t *testing.T) {
	var g grant
	g.readFast([]byte(nodesGrant))
	for _, field := range reflect.VisibleFields(reflect.TypeOf(g)) {
		if reflect.ValueOf(g).FieldByIndex(field.Index).IsZero() {
			t.Errorf("%s is not read", field.Name)
		}
	}
}

func TestOtherAnswersAreReadWhole(t *testing.T) {
	var g grant
	text := strings.Replace(nodesGrant, `"b/c"`, ` "café\n"`, 1)
	if err := unmarshal([]byte(text), &g); err != nil || g.Names[1] != "café\n" {
		t.Errorf("a grant with an escape gives %+v and %v", g, err)
	}
	var result waitResult
	if err := unmarshal([]byte(nodesGrant), &result); err != nil || result.RequestID == "" {
		t.Errorf("a type that embeds a grant gives %+v and %v", result, err)
	}
}

func TestHasStringFindsOnlyWholeStrings(t *testing.T) {
	random := rand.New(rand.NewSource(1))
	for round := 0; round < 20_000; round++ {
		text := make([]byte, random.Intn(10))
		for at := range text {
			text[at] = `"ab`[random.Intn(3)]
		}
		for _, word := range []string{"", "a", "aa", "ab"} {
			if hasString(text, word) != (word == "" || bytes.Contains(text, []byte(`"`+word+`"`))) {
				t.Fatalf("%s in %s is %v", word, text, hasString(text, word))
			}
		}
	}
}
