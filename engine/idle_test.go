package engine_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/window"
)

// No record comes any more: the batches begin by themselves that find a source idle and close what it has held open.
func TestIdleSourceLetsWindowsClose(t *testing.T) {
	dir, p := t.TempDir(), engine.New("test")
	from := func(name, text string) engine.Stream[click] {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return engine.From(p, name, file.Paths(path), codec.JSON[click]()).EventTime(func(c click) time.Time { return c.At }, 0, engine.IdleAfter(100*time.Millisecond))
	}
	both := engine.Merge(from("a", json("ann", 1, second(0))+"\n"+json("ann", 1, second(60))+"\n"), from("b", ""))
	counts := engine.Aggregate(engine.GroupByWindow(both, window.Tumbling(time.Second), userOf, "user"), "counts", agg.Count[click]("n"))
	closed := make(chan result, 1)
	noted(engine.Closed[int64](counts).Peek(func(_ *engine.Batch, r result) {
		select {
		case closed <- r:
		default:
		}
	}), "closed")
	h, err := engine.Start(t.Context(), p, engine.Options{DataDir: filepath.Join(dir, "data")})
	if err != nil {
		t.Fatal(err)
	}
	select {
	case r := <-closed:
		if got := spanOf(r); got != "ann 0-1: 1" {
			t.Errorf("closed %s", got)
		}
	case <-time.After(time.Minute):
		t.Error("no window closes")
	}
	h.Drain()
	if err := h.Wait(); err != nil {
		t.Error(err)
	}
}
