package command

import (
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/engine"
)

func TestDrainAdvice(t *testing.T) {
	day := func(n int) time.Time { return time.Date(2026, 1, n, 0, 0, 0, 0, time.UTC) }
	byBatch := engine.OpenWindows{Kind: "timer", Until: day(31), ByBatch: true}
	open := []engine.OpenWindows{byBatch, {Kind: "timer", DrainsTo: day(30)}, {Kind: "window", DrainsTo: day(2)}}
	for _, want := range []string{"only if the input has ended", "ahead to 2026-01-30T00:00:00Z", "fires timers early"} {
		if got := drainAdvice(open); !strings.Contains(got, want) {
			t.Errorf("%q lacks %q", got, want)
		}
	}
	if got := drainAdvice(open[:1]); got != "" {
		t.Errorf("a drain does not move batch time, but the advice is %q", got)
	}
}
