//go:build realkafka && realsql

package processtest

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// This file has fixed sequences of steps, with the checks of TestRandomEdits.

// viewOnView returns a scenario that is not deployed yet. The view big reads totals, which aggregates the stream t1.
func viewOnView(t *testing.T, m mode) *scenario {
	s := &scenario{t: t, mode: m, rng: rand.New(rand.NewPCG(1, 0))}
	s.data = newDataset(t, testenv.Kafka(t), testenv.Postgres(t).Database(t, testenv.CollationC))
	for _, name := range tableNames {
		s.data.createTable(name, appendedEvents)
	}
	s.data.write(s.rng, "t1", 12)
	s.file = s.emptyFile()
	s.file.statements = []statement{
		s.data.declaration("t1"),
		{kind: viewStatement, name: "totals", query: shape{"a.k AS id, count(*) AS k, min(a.v) AS v", "max(a.id)", "t1 a GROUP BY a.k"}},
		{kind: viewStatement, name: "big", query: shape{columns: "id, k, v", from: "totals WHERE k > 1"}},
	}
	return s
}

// mustEdit applies an edit that may not be refused.
func (s *scenario) mustEdit(by func(*sqlFile) error, edit func(*sqlFile)) {
	s.t.Helper()
	edited := s.file.clone()
	edit(edited)
	s.must(s.applyBy(by, edited))
	s.adopt(edited)
}

func widenTotals(f *sqlFile) { f.statements[1].wide = true }

// After the edit, big keeps an aggregate that a new store would not have. The slots must get its rows too.
func TestClusterPlacesTheStatesOfStoredPlans(t *testing.T) {
	t.Parallel()
	s := viewOnView(t, onCluster)
	s.deploy()
	s.checkViews()
	s.mustEdit(s.rollOut, widenTotals)
	s.take(writeStep)
	s.checkViews()
}

func TestSinkWaitsForTheTableThatIsAddedWithIt(t *testing.T) {
	t.Parallel()
	s := viewOnView(t, alone)
	s.deploy()
	s.checkViews()
	s.data.write(s.rng, "t2", 2)
	to := s.data.changeTable("unmatched")
	s.data.destinations["unmatched"] = to
	quietly := func(f *sqlFile) error { return s.refusalOf(s.replicas[0], "reload", f) }
	s.mustEdit(quietly, func(f *sqlFile) {
		unmatched := shape{columns: "id, k, v", from: "totals a WHERE NOT EXISTS (SELECT 1 FROM t2 b WHERE b.id = a.id)"}
		sink := statement{kind: sinkStatement, name: "unmatched", options: to.options, query: unmatched, reads: []string{"t2"}}
		f.statements = append(f.statements, s.data.declaration("t2"), sink)
	})
	s.check()
}

// Such a change has no ledger entry, so the ledger has nothing of the new version until its first batch.
func TestReplayDirectlyAfterACompatibleChange(t *testing.T) {
	t.Parallel()
	s := viewOnView(t, alone)
	s.file.statements = append(s.file.statements, s.data.declaration("t2"))
	s.deploy()
	s.checkViews()
	r := s.replicas[0]
	s.stop(r)
	s.mustEdit(func(f *sqlFile) error { return s.start(r, f) }, func(f *sqlFile) { remove(f, "t2") })
	s.check()
}

// A migration leaves the previous directory next to the new one. That must not look like an interrupted restore.
func TestReplicaThatHasMigratedLoadsTheJournalAgain(t *testing.T) {
	t.Parallel()
	s := viewOnView(t, withStandby)
	s.deploy()
	s.checkViews()
	s.mustEdit(s.migrate, func(f *sqlFile) { f.declare("rebuild = 'big'") })
	for _, r := range s.replicas {
		s.stop(r)
		s.must(os.RemoveAll(filepath.Join(r.dir, s.data.name)))
		s.must(s.start(r, s.file))
	}
	s.checkViews()
}
