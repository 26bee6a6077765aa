package upgrade_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/upgrade"
	"github.com/tridentd/tridentd/sink/filesink"
	"github.com/tridentd/tridentd/txstate"
)

func TestOnlyTheSinksOfAnEarlierReleaseKeepTheirDefaults(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.yaml", `
pipeline: p
sources:
  a: {file: {paths: [a]}, decode: json, types: {at: timestamp}}
sinks:
  lake: {from: a, encode: parquet, file: {dir: lake}}
`)
	stored := definition.Of(p.compile())
	p.text += "  added: {from: a, encode: parquet, file: {dir: added}}\n"
	want := []plan.KeptDefault{{Sink: "lake", What: plan.KeptTypes}, {Sink: "lake", What: plan.KeptFields, Fields: "at"}}
	expect := func(want []plan.KeptDefault) {
		t.Helper()
		if got := upgrade.KeptDefaults(&stored, p.compile()); !slices.Equal(got, want) {
			t.Errorf("after version %d, the sinks keep %v, want %v", stored.Upgraded, got, want)
		}
	}
	stored.Upgraded = txstate.Semantics10
	expect(want)
	stored.Upgraded = txstate.Semantics11
	expect(nil)
	stored.KeptDefaults = want
	expect(want)

	kept, err := p.compile().Compile(plan.Choices{KeptDefaults: want})
	p.must(err)
	for sink, unit := range map[string]string{"lake": "ns", "added": "us"} {
		if got := kept.Definition.SinkForms[sink].Parquet["time_unit"]; got != unit {
			t.Errorf("sink %s writes %s, want %s", sink, got, unit)
		}
	}
}

func TestKeptDefaultsFollowTheDirectory(t *testing.T) {
	t.Parallel()
	for format, what := range map[string]string{"parquet": plan.KeptTypes, "json": plan.KeptSuffix} {
		text := func(sink, dir string) string {
			return `SET timezone = 'Europe/Paris';
				CREATE TABLE t (at timestamp) WITH (connector = 'file', paths = 'f', format = 'json');
				CREATE TABLE ` + sink + ` WITH (connector = 'file', dir = '` + dir + `', format = '` + format + `') AS TABLE t`
		}
		p := newProject(t, "p.sql", text("lake", "old"))
		stored := definition.Of(p.compile())
		stored.KeptDefaults = []plan.KeptDefault{{Sink: "lake", What: what}}
		for _, version := range []txstate.Semantics{txstate.Semantics10, txstate.Semantics11} {
			stored.Upgraded = version
			for _, c := range []struct {
				sink, dir string
				keeps     bool
			}{{"lake", "./old/", true}, {"renamed", "old", true}, {"lake", "new", false}, {"renamed", "new", false}} {
				p.text = text(c.sink, c.dir)
				got := upgrade.KeptDefaults(&stored, p.compile())
				if slices.Contains(got, plan.KeptDefault{Sink: c.sink, What: what}) != c.keeps {
					t.Errorf("after version %d, sink %s in %s keeps %v, want %s: %t", version, c.sink, c.dir, got, what, c.keeps)
				}
			}
		}
	}
}

func TestAParquetSinkInGoKeepsItsNanoseconds(t *testing.T) {
	t.Parallel()
	type event struct{ At time.Time }
	p := newProject(t, "", "")
	p.program = func() *engine.Pipeline {
		program := engine.New("p")
		events := engine.From(program, "events", file.Paths(filepath.Join(p.dir, "*.jsonl")), codec.JSON[event]())
		engine.To(events, "lake", filesink.Parquet[event](filepath.Join(p.dir, "lake")))
		return program
	}
	expectUnit := func(unit string) {
		t.Helper()
		files, err := filepath.Glob(filepath.Join(p.dir, "lake", "*.parquet"))
		p.must(err)
		content, err := os.ReadFile(files[len(files)-1])
		p.must(err)
		f, err := parquet.OpenFile(bytes.NewReader(content), int64(len(content)))
		p.must(err)
		if schema := f.Schema().String(); !strings.Contains(schema, unit) {
			t.Errorf("the last file lacks %s: %s", unit, schema)
		}
	}
	p.put("1.jsonl", `{"at":"2026-03-01T00:00:00Z"}`)
	p.run(nil)
	expectUnit("MICROS")

	db := p.open()
	stored, _, err := db.Plan(t.Context())
	p.must(err)
	earlier, err := definition.Decode(stored.Definition)
	p.must(err)
	earlier.Upgraded = txstate.Semantics10
	p.must(db.SetPlan(t.Context(), definition.PlanFor(stored.Sum, earlier)))
	p.must(db.Close())
	for _, name := range []string{"2.jsonl", "3.jsonl"} {
		p.put(name, `{"at":"2026-03-01T00:00:00.000000001Z"}`)
		p.run(nil)
		expectUnit("NANOS")
	}
}
