// Runs the Go test double, and offers its helpers in the protocol of an adapter.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"holdfast"
	"holdfast/holdfasttest"
)

type object = map[string]any

type request struct {
	ID, Lease int
	Op, Name  string
	TTLMs     int64 `json:"ttl_ms"`
}

// endless is a test that lasts as long as the process.
type endless struct{ testing.TB }

func (endless) Helper()                           {}
func (endless) Cleanup(func())                    {}
func (endless) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

var (
	node    = holdfasttest.New(endless{})
	leases  sync.Map // by the id of the request
	writing sync.Mutex
)

func (r request) perform() object {
	switch long := time.Duration(r.TTLMs) * time.Millisecond; r.Op {
	case "hold":
		lease := node.Hold(r.Name, holdfast.WithTTL(long), holdfast.WithWait(long))
		leases.Store(r.ID, lease)
		return object{"token": lease.Token()}
	case "release":
		lease, _ := leases.Load(r.Lease)
		if err := lease.(*holdfast.Lease).Release(context.Background()); err != nil {
			panic(err)
		}
	case "revoke":
		node.Revoke(r.Name)
	}
	return object{"value": node.URL}
}

func (r request) serve() {
	message := object{"id": r.ID}
	defer func() {
		if failure := recover(); failure != nil {
			message["error"] = object{"message": fmt.Sprint(failure)}
		}
		writing.Lock()
		defer writing.Unlock()
		_ = json.NewEncoder(os.Stdout).Encode(message)
	}()
	message["result"] = r.perform()
}

func main() {
	for input := json.NewDecoder(os.Stdin); ; {
		var r request
		if input.Decode(&r) != nil {
			return
		}
		go r.serve()
	}
}
