package plan

import (
	"math"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
)

func TestWatermarkIsTheLowestOfTheGivenSources(t *testing.T) {
	tc := &TaskContext{Watermarks: []int64{30, 10, 20}}
	if got := tc.Watermark([]int{0, 2}); got != 20 {
		t.Errorf("sources 0 and 2: %d, want 20", got)
	}
	if got := tc.Watermark(nil); got != NoWatermark {
		t.Errorf("no sources: %d, want NoWatermark", got)
	}
}

func TestLatenessAtTheBoundary(t *testing.T) {
	const w Watermark = 100
	for _, c := range []struct {
		name      string
		got, want bool
	}{
		{"window that ends at the watermark", w.Closed(100), true},
		{"window that ends after it", w.Closed(101), false},
		{"join row before the watermark", w.Passed(99), true},
		{"join row at the watermark", w.Passed(100), false},
	} {
		if c.got != c.want {
			t.Errorf("%s: late is %t", c.name, c.got)
		}
	}
}

func TestFutureLimitSaturates(t *testing.T) {
	tc := &TaskContext{Batch: &batch.Batch{Time: time.Unix(0, 5)}, Time: &EventTime{Future: 7}}
	if got := tc.FutureLimit(); got != 12 {
		t.Errorf("limit %d, want 12", got)
	}
	tc.Time.Future = math.MaxInt64
	if got := tc.FutureLimit(); got != math.MaxInt64 {
		t.Errorf("limit %d, want the largest int64", got)
	}
}

// Existing ledgers digest these texts.
func TestCausesKeepTheirText(t *testing.T) {
	const second = int64(time.Second)
	w := Watermark(60 * second)
	tc := &TaskContext{Batch: &batch.Batch{Time: time.Unix(1, 0).UTC()}, Time: &EventTime{Future: time.Minute}}
	for _, c := range [][2]string{
		{
			w.ClosedCause(0, second+5),
			"the window that began at 1970-01-01T00:00:00Z had closed: " +
				"event time 1970-01-01T00:00:01.000000005Z, watermark 1970-01-01T00:01:00Z",
		},
		{w.PassedCause(second), "event time 1970-01-01T00:00:01Z lies before the watermark 1970-01-01T00:01:00Z"},
		{
			tc.FutureCause(120 * second),
			"event time 1970-01-01T00:02:00Z lies more than 1m0s ahead of the batch's clock 1970-01-01T00:00:01Z",
		},
	} {
		if c[0] != c[1] {
			t.Errorf("got  %s\nwant %s", c[0], c[1])
		}
	}
}
