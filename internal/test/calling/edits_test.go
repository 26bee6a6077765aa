package calling

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink/sinktest"
)

// The rebuilt state depends on the call in a different way in each case.
func TestRebuildsUseTheRecordedAnswers(t *testing.T) {
	numberOf := func(s scored) int64 { return s.N }
	type stream = engine.Stream[scored]
	for name, derive := range map[string]func(engine.Stream[int64], stream){
		"directly": func(_ engine.Stream[int64], s stream) { keep(s, "copy") },
		"lookup": func(all engine.Stream[int64], s stream) {
			keep(engine.StateQuery(all, keep(s, "between"), itself, func(n int64, v *int64) scored { return scored{n, *v} }), "copy")
		},
		"table": func(_ engine.Stream[int64], s stream) {
			table, _ := engine.UpdateByKey(engine.GroupBy(s, numberOf), "between", func(k *engine.Keyed[int64, scored, bool], s scored) error {
				k.Set(s)
				return nil
			})
			engine.AggregateRows(engine.GroupRows(engine.FromTable(table), numberOf), "copy",
				engine.Sum("serial", func(s scored) int64 { return s.Serial }))
		},
	} {
		t.Run(name, func(t *testing.T) {
			build := func(ask askFunc, option engine.PipelineOption) *engine.Pipeline {
				p := engine.New("test", option)
				all := numbers(p, 60)
				derive(all, engine.Call(all, "risk", modulo7, ask, score))
				return p
			}
			dir := t.TempDir()
			want := run(t, build(new(service).ask, inThreeBatches), in(dir), "copy")
			expect(t, "rows", len(want), 60)
			p := build(stopped, engine.WithMigration(engine.Migration{Name: "again", Rebuild: []string{"copy"}}))
			expect(t, "rebuilt rows", run(t, p, in(dir), "copy"), want)
		})
	}
}

type wideTicket struct{ Extra, Serial int64 }

func wideScores(all engine.Stream[int64]) engine.Stream[scored] {
	ask := func(_ context.Context, keys []int64) (map[int64]wideTicket, error) {
		answers := map[int64]wideTicket{}
		for _, key := range keys {
			answers[key] = wideTicket{Serial: 1000}
		}
		return answers, nil
	}
	return engine.Call(all, "risk", modulo7, ask, func(n int64, a *wideTicket) scored { return scored{n, a.Serial} })
}

func TestARebuildThatLacksAnswersNeedsFromInput(t *testing.T) {
	later := &service{keys: make([]int64, 1000)}
	for cause, edited := range map[string]func(engine.Stream[int64]) engine.Stream[scored]{
		"has changed": wideScores,
		"did not ask for the key": func(all engine.Stream[int64]) engine.Stream[scored] {
			return engine.Call(all, "risk", itself, later.ask, score)
		},
	} {
		t.Run(cause, func(t *testing.T) {
			dir := t.TempDir()
			must(0, try(t, scoring(new(service).ask, nil, inThreeBatches), dir))
			build := func(fromInput bool) *engine.Pipeline {
				m := engine.Migration{Name: "edit", Rebuild: []string{"serials"}, FromInput: fromInput}
				p := engine.New("test", engine.WithMigration(m))
				keep(edited(numbers(p, 60)), "serials")
				return p
			}
			err := try(t, build(false), dir)
			expectError(t, err, batch.CodeUnreplayable, "call risk", cause, "FromInput")
			var log bytes.Buffer
			serials := run(t, build(true), engine.Options{DataDir: dir, Logger: hclog.New(&hclog.LoggerOptions{Output: &log})}, "serials")
			for n := range int64(60) {
				expect(t, "the answer is new", serials[n] >= 1000, true)
			}
			expect(t, "warned", strings.Contains(log.String(), "keep the results of the old answers"), true)
		})
	}
}

func TestARebuildSkipsCallsThatItDoesNotNeed(t *testing.T) {
	dir := t.TempDir()
	want := run(t, scoring(new(service).ask, nil), in(dir), "serials")
	m := engine.Migration{Name: "edit", Rebuild: []string{"serials"}, StartEmpty: []string{"others", "found"}, Accept: true}
	p := engine.New("test", engine.WithMigration(m))
	all := numbers(p, 60)
	keep(engine.Call(all, "risk", modulo7, stopped, score), "serials")
	added := keep(engine.Call(all, "added", itself, stopped, score), "others")
	keep(engine.StateQuery(all, added, itself, func(n int64, v *int64) scored { return scored{n, *v} }), "found")
	expect(t, "rows", run(t, p, in(dir), "serials"), want)
}

func TestAnEditedAnswerTypeWaitsOnlyForARecordedBatch(t *testing.T) {
	edited := func(out *sinktest.Memory) *engine.Pipeline {
		p := engine.New("test")
		results := wideScores(numbers(p, 80))
		keep(results, "serials")
		engine.To(results, "out", target(out.Open))
		return p
	}
	out := crashing()
	dir := t.TempDir()
	expectError(t, try(t, scoring(new(service).ask, out.Open), dir), batch.CodeUnauthorized, "crash")
	expectError(t, try(t, edited(out), dir), batch.CodeStoreForeign, "previous version")
	must(0, try(t, scoring(stopped, out.Open), dir))
	expect(t, "a new answer", run(t, edited(out), in(dir), "serials")[79], 1000)
	report := must(admin.Verify(t.Context(), admin.Target{Pipeline: edited(out), DataDir: dir}, admin.VerifyOptions{}))
	expect(t, "verified records", report.Records, 20)
}
