package replaytest_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/replay/replaytest"
)

var seenUsers sync.Map

func markFirst(e event) event {
	if _, seen := seenUsers.LoadOrStore(e.User, true); !seen {
		e.N = 1
	}
	return e
}

func TestASetOfSeenKeysIsFound(t *testing.T) {
	var lines strings.Builder
	for i := range 12 {
		fmt.Fprintf(&lines, `{"user":"user%d","n":0,"at":"2026-01-01T00:00:00Z"}`+"\n", i%3)
	}
	path := filepath.Join(t.TempDir(), "events.jsonl")
	if err := os.WriteFile(path, []byte(lines.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	build := func() *engine.Pipeline {
		p := engine.New("events")
		marked := engine.Map(engine.From(p, "events", file.Paths(path), codec.JSON[event]()), markFirst)
		byUser := engine.GroupBy(marked, func(e event) string { return e.User })
		engine.UpdateByKey(byUser, "firsts", func(k *engine.Keyed[string, int64, int64], e event) error {
			firsts, _ := k.Value()
			k.Set(firsts + e.N)
			return nil
		})
		return p
	}
	fails(t, func(tb testing.TB) { replaytest.Verify(tb, build, replaytest.Live{}) }, "markFirst", "a global variable")
}
