package exec

import "testing"

func TestTheLimitOfTheSpillIndex(t *testing.T) {
	for limit, want := range map[int64]int64{0: 0, 256 << 10: 24 << 20, 64 << 20: 24 << 20, 1 << 30: 384 << 20} {
		if got := NewBudget(limit, 0, 0).Spill.Index; got != want {
			t.Errorf("under a limit of %d bytes it is %d, want %d", limit, got, want)
		}
	}
}
