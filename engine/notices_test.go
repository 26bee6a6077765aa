package engine_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/window"
)

func fileOf(t *testing.T, text string) file.Source {
	t.Helper()
	path := filepath.Join(t.TempDir(), "in.jsonl")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file.Paths(path)
}

// catchUp runs a pipeline until it has caught up, and returns its last status.
func catchUp(t *testing.T, p *engine.Pipeline, o engine.Options) engine.Status {
	t.Helper()
	o.UntilCaughtUp = true
	h, err := engine.Start(t.Context(), p, o)
	if err == nil {
		err = h.Wait()
	}
	if err != nil {
		t.Fatal(err)
	}
	return h.Status()
}

func TestDrainClosesTheWindowsThatABoundedRunLeavesOpen(t *testing.T) {
	p := engine.New("p")
	in := fileOf(t, json("ann", 1, "2025-01-01T00:10:00Z")+"\n"+json("ann", 1, "2025-01-01T01:10:00Z")+"\n")
	s := engine.From(p, "clicks", in, codec.JSON[click]()).EventTime(func(c click) time.Time { return c.At }, 0)
	engine.Aggregate(engine.GroupByWindow(s, window.Tumbling(time.Hour), userOf, "user"), "hours", agg.Count[click]("n"))
	dir := t.TempDir()
	open := catchUp(t, p, engine.Options{DataDir: dir}).Open
	if len(open) != 1 || open[0].Count != 1 || open[0].Until.Hour() != 2 || open[0].Watermark.Minute() != 10 {
		t.Fatalf("open: %+v", open)
	}
	st := catchUp(t, p, engine.Options{DataDir: dir, Drain: true})
	if len(st.Open) > 0 || st.Last == nil || len(st.Last.Drain) != 1 || st.Last.Drain[0].Time != open[0].Until.UnixNano() {
		t.Errorf("after the drain: open %+v, last batch %+v", st.Open, st.Last)
	}
	if err := engine.Run(t.Context(), p, engine.Options{DataDir: dir, Drain: true}); batch.CodeOf(err) != batch.CodeConfiguration {
		t.Errorf("Drain without UntilCaughtUp: %v", err)
	}
}

func TestStatusHasRejectedRowsAndWarnings(t *testing.T) {
	type call struct {
		At     int64
		Code   any
		Contry codec.Null[string]
	}
	p := engine.New("p", engine.OnBadRecord(engine.Skip))
	codes := engine.Static(p, "codes", fileOf(t, "41\n"), codec.String(), func(s string) any { return s })
	in := fileOf(t, `{"at":1735689600,"code":41,"country":"ch"}`+"\n"+`{"at":"x"}`+"\n")
	s := engine.From(p, "calls", in, codec.JSON[call]()).EventTime(func(c call) time.Time { return time.UnixMilli(c.At) }, 0)
	countWords(engine.Lookup(s, codes, func(c call) any { return c.Code }, func(call, *string) string { return "" }), "n")
	st := catchUp(t, p, engine.Options{DataDir: t.TempDir()})
	if len(st.Rejected) != 1 || st.Rejected[0].Count != 1 || !strings.Contains(st.Rejected[0].Cause, "field at") {
		t.Errorf("rejected: %+v", st.Rejected)
	}
	for _, want := range []string{"did you mean country?", "would be 2025-01-01T00:00:00Z", "keys have the type string"} {
		if !strings.Contains(strings.Join(st.Warnings, "\n"), want) {
			t.Errorf("no warning with %q in %q", want, st.Warnings)
		}
	}
}

// refuseBad fails on the line "bad", with a remedy.
func refuseBad(s engine.Stream[string]) {
	countWords(engine.TryMap(s, func(_ *engine.Batch, line string) (string, error) {
		if line == "bad" {
			return "", batch.WithRemedy(errors.New("it is bad"), "set good: true")
		}
		return line, nil
	}), "n")
}

func TestARemedyReplacesTheAdviceToSkip(t *testing.T) {
	_, err := enginetest.Try(t, lines(refuseBad)(), enginetest.Input{"lines": {"bad"}})
	if batch.RemedyOf(err) != "set good: true" || strings.Contains(err.Error(), "skip") {
		t.Error(err)
	}
}

func TestRejectedRowsExpireByBatchTime(t *testing.T) {
	build := lines(refuseBad, engine.OnBadRecord(engine.Skip), engine.WithRejectedRetention(10*time.Hour))
	var in []enginetest.Input
	steps := []struct {
		hour int
		line string
		kept int
	}{{0, "bad", 1}, {5, "bad", 2}, {9, "ok", 2}, {11, "bad", 2}, {12, "ok", 2}, {16, "ok", 1}, {99, "ok", 0}}
	for _, s := range steps {
		in = append(in, enginetest.Input{"lines": {s.line}}.At(enginetest.Clock.Add(time.Duration(s.hour)*time.Hour)))
	}
	r := enginetest.Run(t, build(), in...)
	for i, s := range steps {
		if got := r.At(batch.Txid(i + 1)).Rejected(); len(got) != s.kept {
			t.Errorf("after hour %d: %d rows, want %d", s.hour, len(got), s.kept)
		}
	}
	enginetest.Deterministic(t, build, in...)
}
