package staleness

import (
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
)

func second(n int) time.Time { return time.Unix(int64(n), 0) }

func TestMarksNeverClaimTooMuch(t *testing.T) {
	const last = 1000
	var m Marks
	for n := 1; n <= last; n++ {
		m.Add(uint64(n), second(n))
	}
	m.Add(last, second(2*last))
	if len(m.pending) > maxMarks {
		t.Errorf("%d marks", len(m.pending))
	}
	for n := 1; n <= last; n++ {
		if done := m.Advance(uint64(n)); m.Reached.After(second(n)) || done != (n == last) {
			t.Fatalf("at %d: reached %v, done %t", n, m.Reached, done)
		}
	}
	if !m.Reached.Equal(second(last)) {
		t.Errorf("reached %v", m.Reached)
	}
}

func TestAReaderHearsOfItsStalestSource(t *testing.T) {
	report := Report{Sources: map[string]Source{
		"fresh": {Applied: second(99)},
		"slow":  {Applied: second(90)},
		"down":  {Applied: second(70), Cause: "refused"},
		"new":   {Watched: second(98)},
		"never": {Watched: second(40)},
	}}
	for _, c := range []struct {
		sources   string
		condition Condition
		refusal   string
	}{
		{"", Current, ""},
		{"fresh", Current, ""},
		{"fresh slow", Current, "last 10s of changes to slow"},
		{"down slow", Stale, "last 30s of changes to down: refused"},
		{"slow new", Unknown, "not known whether the rows have the latest changes to new"},
		{"new down", Stale, "last 30s or more of changes to down"},
		{"never", Stale, "last 1m0s or more"},
		{"elsewhere", Unknown, "does not read the sources"},
	} {
		var got Condition
		r := Reader{Report: report, At: second(100), Observe: func(m Measure) { got = m.Condition() }}
		if err := r.Check(strings.Fields(c.sources)); err != nil || got != c.condition {
			t.Errorf("%s: %s, %v", c.sources, got, err)
		}
		r.Limit = 5 * time.Second
		switch err := r.Check(strings.Fields(c.sources)); {
		case err == nil && c.refusal == "":
		case c.refusal == "", batch.CodeOf(err) != batch.CodeStale, !strings.Contains(err.Error(), c.refusal):
			t.Errorf("%s: %v, want %q", c.sources, err, c.refusal)
		}
	}
}
