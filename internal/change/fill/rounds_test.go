package fill

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestSlowedBatchesLeaveTheSameShareHoweverLongTheyAre(t *testing.T) {
	const level, total = 2, time.Minute
	for _, each := range []time.Duration{time.Millisecond, 200 * time.Millisecond, time.Second} {
		synctest.Test(t, func(t *testing.T) {
			var blocked atomic.Bool
			var age atomic.Int64
			defer slowDown(level, blocked.Store, func() time.Duration { return time.Duration(age.Load()) })()
			var busy time.Duration
			for began := time.Now(); time.Since(began) < total; {
				if blocked.Load() {
					age.Store(0)
					time.Sleep(5 * time.Millisecond)
					continue
				}
				age.Store(1)
				time.Sleep(each)
				busy += each
			}
			if want := total >> level; busy > want+want/8 || busy < want/3 {
				t.Errorf("batches of %s have run for %s, want about %s", each, busy, want)
			}
		})
	}
}
