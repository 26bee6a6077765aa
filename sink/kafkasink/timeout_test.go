package kafkasink

import (
	"testing"
	"time"
)

func TestTheTimeoutGrowsToTheBrokersLimit(t *testing.T) {
	const limit = 15 * time.Minute
	for _, shown := range []time.Duration{limit, 0} {
		all := newTimeouts(time.Minute)
		for range 20 {
			all.failed(all.current)
			for all.next > limit {
				if !all.refused(shown) {
					t.Fatalf("gave up at %+v", all)
				}
			}
			all.current = all.next
		}
		if all.current < limit-time.Second {
			t.Errorf("the brokers show %s, and the timeout is %s", shown, all.current)
		}
		all.committed(time.Second)
		all.failed(time.Second)
		if all.next != time.Minute || all.refused(shown) {
			t.Errorf("after a quick batch: %+v", all)
		}
	}
}
