package capacity

import (
	"math"
	"testing"
	"time"
)

func TestDeliveriesSettleAtWhatTheDestinationManages(t *testing.T) {
	const available = 200_000
	for name, c := range map[string]struct {
		overhead, perRow time.Duration
		least, most      int64
	}{
		"fast":                {time.Millisecond, time.Microsecond, available, available},
		"a millisecond a row": {0, time.Millisecond, 500, 1000},
		"only overhead":       {2 * time.Second, 0, available, available},
		"both":                {2 * time.Second, time.Millisecond, 2000, 4300},
	} {
		for _, first := range []int64{100, math.MaxInt64} {
			p := Pace{Size: first, Least: 100, Growth: 8, Slack: 3}
			for i := range 60 {
				size := min(p.Size, available)
				if i >= 40 && (size < c.least || size > c.most) {
					t.Fatalf("%s, beginning at %d: delivery %d has %d rows", name, first, i, size)
				}
				p.Delivered(size, c.overhead+time.Duration(size)*c.perRow, Short)
			}
		}
	}
}

func TestASmallDeliverySaysNothingAboutLargeOnes(t *testing.T) {
	for _, took := range []time.Duration{0, 5 * time.Second} {
		p := Pace{Size: 1000, Least: 100, Growth: 8, Slack: 3}
		p.Delivered(3, took, Short)
		if p.Size != 1000 {
			t.Errorf("after three rows in %s, the size is %d", took, p.Size)
		}
	}
}
