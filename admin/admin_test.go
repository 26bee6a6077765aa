package admin_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/replay"
)

// service is a program that embeds a pipeline over one file.
type service struct {
	*testing.T
	input, data string
}

func newService(t *testing.T) service {
	t.Parallel()
	s := service{t, filepath.Join(t.TempDir(), "in.txt"), t.TempDir()}
	s.append("a\nbb\na\n")
	return s
}

func (s service) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s service) append(text string) {
	f, err := os.OpenFile(s.input, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	s.must(err)
	_, err = f.WriteString(text)
	s.must(errors.Join(err, f.Close()))
}

// target keeps one aggregate of all lines in a state.
func (s service) target(state string, a agg.Aggregation[string]) admin.Target {
	p := engine.New("words")
	lines := engine.From(p, "lines", file.Paths(s.input), codec.String())
	engine.Aggregate(engine.GroupBy(lines, func(string) string { return "all" }), state, a)
	return admin.Target{Pipeline: p, DataDir: s.data}
}

func (s service) counting() admin.Target { return s.target("total", agg.Count[string]("n")) }

func letters(weight int64) agg.Aggregation[string] {
	return agg.SumOf("n", func(w string) int64 { return weight * int64(len(w)) })
}

// start runs the pipeline until its state holds want. The run ends with the test or with stop.
func (s service) start(t admin.Target, state string, want int64) (h *engine.Handle, stop func()) {
	s.Helper()
	h, err := engine.Start(s.Context(), t.Pipeline, engine.Options{DataDir: s.data})
	s.must(err)
	stop = func() {
		h.Drain()
		s.must(h.Wait())
	}
	s.Cleanup(stop)
	r, err := engine.NewReader[string, int64](h, state)
	s.must(err)
	for d, err := range r.Subscribe(s.Context()) {
		s.must(err)
		if len(d.Rows) == 0 || d.Rows[0].Value < want {
			continue
		}
		if d.Rows[0].Value > want {
			s.Fatalf("%s is %d, want %d", state, d.Rows[0].Value, want)
		}
		break
	}
	return h, stop
}

func (s service) run(t admin.Target, state string, want int64) {
	s.Helper()
	_, stop := s.start(t, state, want)
	stop()
}

func (s service) fails(err error, code batch.Code, text string) {
	s.Helper()
	if batch.CodeOf(err) != code || !strings.Contains(err.Error(), text) || strings.Contains(err.Error(), " --") {
		s.Fatalf("got %v, want %s with %q and no flags", err, code, text)
	}
}

func TestStartRefusesAChangedPipelineUntilItIsMigrated(t *testing.T) {
	s := newService(t)
	s.run(s.counting(), "total", 3)

	changed := s.target("total", letters(1))
	_, err := engine.Start(t.Context(), changed.Pipeline, engine.Options{DataDir: s.data})
	s.fails(err, batch.CodePlanChanged, "call admin.Migrate with MigrateOptions.Rebuild total")
	_, err = admin.Migrate(t.Context(), changed, admin.MigrateOptions{})
	s.fails(err, batch.CodePlanChanged, "MigrateOptions.Rebuild total")
	m, err := admin.Migrate(t.Context(), changed, admin.MigrateOptions{Rebuild: []string{"total"}, DryRun: true})
	if err != nil || m.Txid != 0 || len(m.Steps) == 0 {
		t.Fatalf("dry run: %+v, %v", m, err)
	}
	m, err = admin.Migrate(t.Context(), changed, admin.MigrateOptions{Rebuild: []string{"total"}})
	if m.Txid == 0 {
		t.Fatalf("migration: %+v, %v", m, err)
	}
	s.run(changed, "total", 4)

	renamed := s.target("letters", letters(1))
	_, err = admin.Migrate(t.Context(), renamed, admin.MigrateOptions{Rename: map[string]string{"state:total": "letters"}})
	s.must(err)
	s.append("ccc\n")
	s.run(renamed, "letters", 7)
}

func TestSavepointAndVerifyWorkWhileThePipelineRuns(t *testing.T) {
	s := newService(t)
	target := s.target("total", letters(1))
	h, stop := s.start(target, "total", 4)
	live := admin.Target{Pipeline: target.Pipeline, Running: h}
	info, err := admin.CreateSavepoint(t.Context(), live, admin.SavepointOptions{Name: "first"})
	s.must(err)
	if report, err := admin.Verify(t.Context(), live, admin.VerifyOptions{}); err != nil || report.Records != 3 {
		t.Fatalf("verification: %+v, %v", report, err)
	}
	_, err = admin.Restore(t.Context(), live, admin.RestoreOptions{Name: "first", Replace: true})
	s.fails(err, batch.CodeStoreInUse, "Handle.Drain")
	_, err = admin.Migrate(t.Context(), target, admin.MigrateOptions{RebuildAll: true})
	s.fails(err, batch.CodeStoreInUse, "")
	stop()

	_, err = admin.Verify(t.Context(), s.target("total", letters(2)), admin.VerifyOptions{})
	if _, ok := errors.AsType[*replay.Different](err); !ok {
		t.Errorf("verification with another function: %v", err)
	}
	place, err := admin.Savepoints(t.Context(), target, "")
	s.must(err)
	defer place.Close()
	if all, err := place.List(t.Context()); err != nil || len(all) != 1 || all[0].Name != "first" {
		t.Errorf("savepoints: %+v, %v", all, err)
	}

	s.append("ccc\n")
	s.run(target, "total", 7)
	_, err = admin.Restore(t.Context(), live, admin.RestoreOptions{Name: "first"})
	s.fails(err, batch.CodeConfiguration, "RestoreOptions.Replace")
	txid, err := admin.Restore(t.Context(), live, admin.RestoreOptions{Name: "first", Replace: true})
	if err != nil || txid != info.Txid {
		t.Fatalf("restored txid %d, %v; want %d", txid, err, info.Txid)
	}
	s.run(s.target("total", letters(10)), "total", 34) // only the last line is read again
}

func TestResetOffsetsRereadsTheInput(t *testing.T) {
	s := newService(t)
	s.run(s.counting(), "total", 3)
	_, err := admin.ResetOffsets(t.Context(), s.counting(), admin.ResetOptions{})
	s.fails(err, batch.CodeConfiguration, "ResetOptions.To")
	for _, dry := range []bool{true, false} {
		moves, err := admin.ResetOffsets(t.Context(), s.counting(), admin.ResetOptions{To: admin.Earliest(), DryRun: dry})
		if err != nil || len(moves) != 1 || moves[0].From != 3 || moves[0].To != 0 {
			t.Fatalf("dry run %t: %+v, %v", dry, moves, err)
		}
	}
	if n, err := admin.Abandon(t.Context(), s.counting()); n != 0 || err != nil {
		t.Errorf("abandoned %d batches of a settled store, %v", n, err)
	}
	if n, err := admin.Repair(t.Context(), s.counting()); n != 0 || err != nil {
		t.Errorf("an intact store has lost %d commits, %v", n, err)
	}
	s.run(s.counting(), "total", 6)
}
