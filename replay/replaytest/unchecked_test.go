package replaytest_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/replay/replaytest"
)

// dates counts lines that consist of an event time.
func dates(path string) func() *engine.Pipeline {
	return func() *engine.Pipeline {
		p := engine.New("dates")
		in := engine.From(p, "dates", file.Paths(path), codec.JSON[event]())
		timed := in.EventTime(func(e event) time.Time { return e.At }, 0, engine.FutureBound(time.Hour))
		engine.Aggregate(engine.GroupBy(timed, func(e event) string { return e.User }, "user"), "n", agg.Count[event]("n"))
		return p
	}
}

func writeFile(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(text+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestRecordingAheadOfTheClock(t *testing.T) {
	dir := t.TempDir()
	writeFile(t, dir, "dates.jsonl", `{"value":"{\"user\":\"a\",\"n\":1,\"at\":\"2027-03-01T00:00:00Z\"}"}`)
	build := dates("/nowhere/*")
	recording := replaytest.Recorded(dir)
	fails(t, func(tb testing.TB) { replaytest.Verify(tb, build, recording) }, "checks nothing for dates", "Recorded.At")
	timely := recording.At(time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC))
	replaytest.Verify(t, build, timely)

	const partition = `"source":"dates","topic":"dates","partition":0`
	writeFile(t, dir, "batches.jsonl",
		`{"txid":1,"time":"2026-01-01T00:00:00Z","joined":[{`+partition+`}],"ranges":[{`+partition+`,"end":1}]}`)
	fails(t, func(tb testing.TB) { replaytest.Verify(tb, build, recording) }, "checks nothing", "batches.jsonl")
	fails(t, func(tb testing.TB) { replaytest.Verify(tb, build, timely) }, "remove that file, or the call of At")
}

func TestInputAheadOfTheRealClock(t *testing.T) {
	dir := t.TempDir()
	build := dates(writeFile(t, dir, "in.jsonl", `{"user":"a","n":1,"at":"2200-01-01T00:00:00Z"}`))
	if err := engine.Run(t.Context(), build(), engine.Options{DataDir: dir, UntilCaughtUp: true}); err != nil {
		t.Fatal(err)
	}
	for _, in := range []replaytest.Input{replaytest.Live{}, replaytest.Ledger(dir)} {
		fails(t, func(tb testing.TB) { replaytest.Verify(tb, build, in) }, "checks nothing for dates", "FutureBound")
	}
}
