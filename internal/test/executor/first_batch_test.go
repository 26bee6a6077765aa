package executor

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/txstate"
)

func TestFirstBatchHasInputOfEverySource(t *testing.T) {
	for name, c := range map[string]struct {
		lines   []string
		answers bool // the source of lines does so after some plannings
		want    []string
	}{
		"slow":  {[]string{"ann a"}, true, []string{"events", "lines"}},
		"empty": {nil, true, []string{"events"}},
		"stuck": {[]string{"ann a"}, false, []string{"events"}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.events.add(0, record("ann", 1, 0))
			w.lines.add(0, c.lines...)
			w.lines.silent.Store(true)
			var elapsed atomic.Int64
			tick := ticking()
			w.now = func() time.Time { return tick().Add(time.Duration(elapsed.Load())) }
			// Each planning takes ten seconds, so the next one is due at once.
			w.hook = func(call string, _ *batch.Batch, after bool) error {
				if call != "plan" || !after {
					return nil
				}
				if now := elapsed.Add(int64(10 * time.Second)); c.answers && now >= int64(20*time.Second) {
					w.lines.silent.Store(false)
				}
				return nil
			}
			p, err := w.start(vfs.NewMem())
			if err != nil {
				t.Fatal(err)
			}
			p.done = func(*txstate.Entry) bool { return true }
			if err := p.finish(); err != nil {
				t.Fatal(err)
			}
			first := p.told[0]
			var sources []string
			for _, r := range first.Ranges {
				sources = append(sources, r.Source)
			}
			waited, want := first.Time.Sub(clock0), 30*time.Second
			if c.answers {
				want = 20 * time.Second
			}
			if !slices.Equal(sources, c.want) || waited != want {
				t.Errorf("the first batch reads %v after %s, want %v after %s", sources, waited, c.want, want)
			}
		})
	}
}
