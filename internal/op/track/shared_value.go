package track

import (
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// lasting is the result of a test, and the times for which it holds.
type lasting struct {
	result      sqlfunc.Result
	from, until int64
}

// foresee evaluates a test at a time, and finds its next change.
func foresee(f *sqlfunc.Forecast, now int64) lasting {
	present := f.At(now)
	present.Value = present.Value.Clone() // the search reuses its memory
	stays := func(r sqlfunc.Range) bool { return r.Constant() && r.Least.Equal(present) }
	return lasting{result: present, from: now, until: f.Until(now, f.Guess(now), stays)}
}

// sharedValue remembers a value that is the same for all rows, such as current_date, across shards and batches.
type sharedValue struct {
	ofQuarter, ofBatch atomic.Pointer[lasting]
}

// at is foresee for that value. A search that gives up ends at a time that depends on its start. So it starts at the last
// quarter of an hour, and the timers are the same whatever has been remembered.
func (v *sharedValue) at(f *sqlfunc.Forecast, now int64) lasting {
	const quarter = int64(15 * time.Minute)
	if l := remembered(&v.ofQuarter, f, now-now%quarter); now < l.until {
		return l
	}
	return remembered(&v.ofBatch, f, now)
}

func remembered(last *atomic.Pointer[lasting], f *sqlfunc.Forecast, from int64) lasting {
	l := last.Load()
	if l == nil || l.from != from {
		l = new(foresee(f, from))
		last.Store(l)
	}
	return *l
}
