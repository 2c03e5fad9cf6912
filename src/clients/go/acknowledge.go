// Sends a session's acknowledgements when its acquires do not get them through.

package holdfast

import "time"

// A session waits this long after a failed "acknowledge" before it sends the next.
const acknowledgePause = 250 * time.Millisecond

// drainLocked sends "acknowledge" if the window is backlogged. Call it after each change.
func (s *session) drainLocked() {
	if !s.isAcknowledging && s.window.isBacklogged() {
		s.acknowledgeLocked(0)
	}
}

// acknowledgeLocked has the supervisor send "acknowledge" if the cluster keeps more than keptMax
// results that nobody needs.
func (s *session) acknowledgeLocked(keptMax int64) {
	if !s.isAcknowledging && s.window.unacknowledged() > keptMax {
		s.isAcknowledging = true
		notify(s.acknowledgeDue)
	}
}

func (s *session) acknowledge() {
	s.mu.Lock()
	carried := s.window.acknowledgeLowest()
	s.mu.Unlock()
	body := object{"acknowledged": carried}
	r := s.request("POST", "/v1/sessions/"+s.id+"/acknowledge", "acknowledged", body, nil)
	r.once, r.priority = true, laneless
	err := s.client.call(s.ctx, r)
	s.mu.Lock()
	s.window.onCarried(carried, err == nil)
	s.mu.Unlock()
	if err != nil {
		sleep(s.ctx, acknowledgePause)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isAcknowledging = false
	s.drainLocked()
}
