// Chooses the endpoint that a request tries first.

package holdfast

import (
	"sync"
	"time"
)

// The search for the leader leaves out an endpoint for this long after it has failed.
const avoidTime = 30 * time.Second

// route has the endpoints for one shard.
type route struct {
	endpoints []string

	mu        sync.Mutex
	preferred int
	avoided   map[int]instant
	leader    string
	followers map[int]bool
}

func newRoute(endpoints []string) *route {
	return &route{endpoints: endpoints, avoided: map[int]instant{}, followers: map[int]bool{}}
}

func (r *route) first() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.preferred
}

func (r *route) after(at int) int { return (at + 1) % len(r.endpoints) }

func (r *route) onFailure(at int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.avoided[at] = now() + avoidTime
	if at == r.preferred {
		r.preferred = r.after(at)
	}
}

func (r *route) avoid(endpoint string) {
	if at := indexOf(r.endpoints, endpoint); at >= 0 {
		r.onFailure(at)
	}
}

// sound returns the endpoints that have not failed lately.
func (r *route) sound() (endpoints []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for at, endpoint := range r.endpoints {
		if r.avoided[at] <= now() {
			endpoints = append(endpoints, endpoint)
		}
	}
	return endpoints
}

// onReply looks for the leader among the endpoints, which saves a hop.
func (r *route) onReply(at int, node, leader string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if leader != r.leader {
		r.leader, r.followers = leader, map[int]bool{}
	}
	r.preferred = at
	if node == leader {
		return
	}
	r.followers[at] = true
	for other := range r.endpoints {
		if !r.followers[other] && r.avoided[other] <= now() {
			r.preferred = other
			return
		}
	}
}
