package shapes

import (
	"archive/zip"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/internal/test/shapes/testdata/defaults"
	"github.com/tridentd/tridentd/txstate/kafkajournal"
)

// oldStore is a data directory that a release has written. See testdata/defaults/regenerate.
type oldStore struct {
	t    *testing.T
	dir  string
	want []string // the release's own results after six orders
}

func openOldStore(t *testing.T, name string) *oldStore {
	archive := succeeded(zip.OpenReader("testdata/defaults/stores.zip"))
	defer archive.Close() //nolint:errcheck // it only reads
	s := &oldStore{t: t, dir: t.TempDir()}
	succeeded(0, os.CopyFS(s.dir, succeeded(fs.Sub(archive, name))))
	if results, err := fs.ReadFile(archive, name+".txt"); err == nil {
		s.want = strings.Split(strings.TrimSpace(string(results)), "\n")
	}
	return s
}

func (s *oldStore) run(p *engine.Pipeline) []string {
	s.t.Helper()
	lines, err := defaults.Lines(s.t.Context(), p, s.dir)
	if err != nil {
		s.t.Fatal(err)
	}
	return lines
}

func (s *oldStore) target(p *engine.Pipeline) admin.Target {
	return admin.Target{Pipeline: p, DataDir: s.dir}
}

func (s *oldStore) verify(p *engine.Pipeline, from batch.Txid) {
	s.t.Helper()
	report, err := admin.Verify(s.t.Context(), s.target(p), admin.VerifyOptions{From: from})
	if err != nil || report.From != from {
		s.t.Fatalf("replay: %+v, %v", report, err)
	}
}

// limit returns what a reader without a pipeline gets for a stored zero.
func (s *oldStore) limit() int64 {
	return succeeded(defaults.Rows[int, defaults.Account[defaults.Lone]](s.t.Context(), s.dir, "latest"))[1].Limit.Max
}

func (s *oldStore) savepoint() string {
	return succeeded(admin.CreateSavepoint(s.t.Context(), s.target(lone(0)), admin.SavepointOptions{})).Name
}

var lone = defaults.Limits[defaults.Lone]

func TestUpgradeKeepsTheDefaults(t *testing.T) {
	t.Parallel()
	for name, program := range map[string]func(int64, ...engine.PipelineOption) *engine.Pipeline{
		"lone": lone, "pair": defaults.Limits[defaults.Pair],
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := openOldStore(t, name)
			expectText(t, fmt.Sprint(s.want), "order 5 accepted: true")
			s.verify(program(2), 1)
			s.run(program(4))
			expectLines(t, s.run(program(6)), s.want) // by now the last batch is no longer one of that release
			s.verify(program(6), 1)
		})
	}
}

func TestStoreOfTheNextReleaseKeepsItsReading(t *testing.T) {
	t.Parallel()
	s := openOldStore(t, "upgraded")
	expectText(t, fmt.Sprint(s.want), "order 1 accepted: true", "order 5 accepted: false")
	expectLines(t, s.run(lone(6)), s.want)
	if got := s.limit(); got != 0 {
		t.Errorf("a reader gets the limit %d, want 0", got)
	}
}

func TestNewStoreCallsOnlyPairsOfMethods(t *testing.T) {
	t.Parallel()
	s := &oldStore{t: t, dir: t.TempDir()}
	expectText(t, fmt.Sprint(s.run(lone(2))), "order 1 accepted: false")
	orders := []enginetest.Input{{"in": {`{"n":0}`}}, {"in": {`{"n":1}`}}}
	r := enginetest.Run(t, defaults.Limits[defaults.Pair](0), orders...)
	expectText(t, fmt.Sprint(enginetest.State[string, string](r, "lines")), "order 1 accepted: true")
}

func TestReadersKeepTheDefaults(t *testing.T) {
	t.Parallel()
	type row = defaults.Account[defaults.Lone]
	s := openOldStore(t, "lone")
	before := s.limit()
	s.run(lone(3))
	after := s.limit()
	h := start(t, lone(3), engine.Options{DataDir: s.dir})
	defer h.Drain()
	all, _, err := engine.ReadState[int, row](t.Context(), h, "latest")
	succeeded(0, err)
	got := []int64{before, after, all[1].Limit.Max}
	for r, err := range succeeded(engine.NewReader[int, row](h, "accounts")).All(t.Context()) {
		got = append(got, succeeded(r, err).Value.Limit.Max)
	}
	if !slices.Equal(got, []int64{100, 100, 100, 100}) {
		t.Errorf("the readers get the limits %v", got)
	}
}

func TestRestoreKeepsTheReading(t *testing.T) {
	t.Parallel()
	s := openOldStore(t, "lone")
	older := s.savepoint()
	s.run(lone(3))
	newer := s.savepoint()
	s.run(lone(5))
	for _, o := range []admin.RestoreOptions{{Name: older, To: 4}, {Name: newer}, {Name: older}} {
		o.Replace = true
		succeeded(admin.Restore(t.Context(), s.target(lone(6)), o))
		expectLines(t, s.run(lone(6)), s.want)
	}
}

func TestMigrationKeepsTheReading(t *testing.T) {
	t.Parallel()
	type row = defaults.Account[defaults.Lone]
	var converted int64
	convert := engine.Convert("accounts", func(old row) (row, error) {
		converted = old.Limit.Max
		return row{}, nil
	})
	for _, m := range []engine.Migration{
		{Name: "edit", Convert: []engine.Conversion{convert}},
		{Name: "edit", Rebuild: []string{"folded", "lines"}},
	} {
		s := openOldStore(t, "lone")
		s.run(lone(2, engine.WithMigration(m)))
		expectLines(t, s.run(lone(6)), s.want)
	}
	if converted != 100 {
		t.Errorf("the conversion gets the limit %d, want 100", converted)
	}
}

// deposited has the limit and the balance that each order finds.
var deposited = []string{
	"0 {{0} 0}", "1 {{100} 0}", "2 {{100} 0}", "3 {{100} 1234}", "4 {{100} 2468}", "5 {{100} 3702}",
}

func TestClusterKeepsTheReading(t *testing.T) {
	t.Parallel()
	s := openOldStore(t, "deposits")
	f := newFleet(t, 2)
	program := func(count int64) *engine.Pipeline {
		journal := kafkajournal.New(kafka.Config{Brokers: f.brokers, Timeout: time.Minute}).Lease(time.Minute)
		ledger := engine.WithLedger(engine.Ledger{In: journal})
		return defaults.Deposits(count, ledger, engine.WithCluster(engine.Cluster{Slots: 2}))
	}
	succeeded(admin.Restore(t.Context(), s.target(program(2)), admin.RestoreOptions{Name: s.savepoint(), Replace: true}))
	workers := []*engine.Handle{
		start(t, program(6), engine.Options{DataDir: t.TempDir()}),
		start(t, program(6), engine.Options{DataDir: t.TempDir()}),
	}
	var lines map[string]string
	f.poll(workers[0], func() bool {
		lines, _, _ = engine.ReadState[string, string](t.Context(), workers[0], "lines")
		return len(lines) == len(deposited)
	})
	expectLines(t, slices.Sorted(maps.Keys(lines)), deposited)
}

// The parser of the balance keeps the zero that the store has, but would multiply any later amount at each read.
func TestUnstableResultOfAnUnmarshalerNeverCommits(t *testing.T) {
	t.Parallel()
	s := openOldStore(t, "deposits")
	expectLines(t, s.run(defaults.Deposits(6)), deposited)
	s.verify(defaults.Deposits(6), 1)
}

func TestUnmarshalerThatErasesAValueIsIgnored(t *testing.T) {
	t.Parallel()
	s := openOldStore(t, "tallies")
	expectLines(t, s.run(defaults.Tallies(4)), []string{"0 1", "1 1", "2 2", "3 3"})
}

// The earlier release has already lost counts. The warning says how to repair them.
func TestTagAndRebuildRepairAnUnmarshalerThatMisreads(t *testing.T) {
	t.Parallel()
	type tagged struct {
		Limit defaults.Tally `tridentstore:"Limit,raw"`
	}
	s := openOldStore(t, "tallies")
	warnings := func(p *engine.Pipeline) string {
		var log strings.Builder
		logger := hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Warn})
		succeeded(0, engine.Run(t.Context(), p, engine.Options{DataDir: s.dir, UntilCaughtUp: true, Logger: logger}))
		return log.String()
	}
	expectText(t, warnings(defaults.Tallies(3)), "json-methods", "NAME,raw", "accounts")
	rebuild := engine.WithMigration(engine.Migration{Name: "repair", Rebuild: []string{"accounts", "lines"}})
	repaired := func() *engine.Pipeline {
		return defaults.Counting(4, func(r *tagged) *defaults.Tally { return &r.Limit }, rebuild)
	}
	expectLines(t, s.run(repaired()), []string{"0 1", "1 2", "2 3", "3 4"})
	if log := warnings(repaired()); strings.Contains(log, "json-methods") {
		t.Errorf("the warning is still there: %s", log)
	}
}

func TestPipelineDoesNotChangeItsReading(t *testing.T) {
	t.Parallel()
	s := openOldStore(t, "lone")
	used := lone(6)
	succeeded(defaults.Lines(t.Context(), used, t.TempDir()))
	_, err := defaults.Lines(t.Context(), used, s.dir)
	expectText(t, fmt.Sprint(err), "reads Go values in another way", "declare the pipeline again")
	expectLines(t, s.run(lone(6)), s.want)
}
