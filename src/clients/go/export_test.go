package holdfast

import "time"

// SetStopTime sets how long Close waits for work that it has told to stop.
func (c *Client) SetStopTime(d time.Duration) { c.stopTime = d }
