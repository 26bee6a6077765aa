package delay

import (
	"math"
	"testing"
	"time"
)

func TestDoubling(t *testing.T) {
	pauses := Doubling(3*time.Second, 20*time.Second)
	for range 2 {
		for i, seconds := range []int{3, 6, 12, 20, 20} {
			if got := pauses.NextBackOff(); got != time.Duration(seconds)*time.Second {
				t.Errorf("pause %d is %s, want %ds", i, got, seconds)
			}
		}
		pauses.Reset()
	}
}

func TestNext(t *testing.T) {
	durations := []time.Duration{0, 1, 3, time.Millisecond, time.Second - 1, time.Second, 2 * time.Second, 720 * time.Hour}
	for _, previous := range durations {
		for _, first := range durations {
			for _, limit := range durations {
				if got, want := Next(previous, first, limit), min(max(2*previous, first), limit); got != want {
					t.Errorf("Next(%s, %s, %s) = %s, want %s", previous, first, limit, got, want)
				}
			}
		}
	}
	if got := Next(math.MaxInt64-1, time.Second, math.MaxInt64); got != math.MaxInt64 {
		t.Errorf("the longest pause overflows to %s", got)
	}
}
