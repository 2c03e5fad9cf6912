package holdfast

import "time"

// SetStopTime sets how long Close waits for work that it has told to stop.
func (c *Client) SetStopTime(d time.Duration) { c.stopTime = d }

// SetSelfWaitWarnTime sets when a wait under its own lock warns, and returns how to undo that.
func SetSelfWaitWarnTime(d time.Duration) (undo func()) {
	original := selfWaitWarnTime
	selfWaitWarnTime = d
	return func() { selfWaitWarnTime = original }
}
