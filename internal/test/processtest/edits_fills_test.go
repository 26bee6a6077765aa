//go:build realkafka && realsql

package processtest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// This file has the ways to apply an edit during whose fill something else happens.

// background is a command that runs while the scenario continues.
type background struct {
	ended  chan struct{}
	code   int
	output string
}

func (b *background) running() bool {
	select {
	case <-b.ended:
		return false
	default:
		return true
	}
}

// beginReload returns when a reload of a version has got past its checks, or has ended.
func (s *scenario) beginReload(edited *sqlFile) *background {
	r, b := s.replicas[0], &background{ended: make(chan struct{})}
	s.install(r, edited)
	go func() {
		defer close(b.ended)
		b.code, b.output = s.command(r, "reload")
	}()
	s.t.Cleanup(func() { <-b.ended })
	for b.running() {
		st, err := s.status(r)
		s.must(err)
		if step := st.File.Reloading; step != "" && step != "checking the file" {
			s.t.Logf("the reload is %s", step)
			break
		}
	}
	return b
}

// outcomeOf is refusalOf for a reload that has begun.
func (s *scenario) outcomeOf(b *background) error {
	<-b.ended
	return s.refusal(s.replicas[0], "reload", b.code, b.output)
}

// reloadWhileWriting changes rows until the reload has ended.
func (s *scenario) reloadWhileWriting(edited *sqlFile) error {
	const mostWrites = 20 // the checks read all rows of the streams
	s.write()
	b := s.beginReload(edited)
	for n := 0; n < mostWrites && b.running(); n++ {
		s.write()
	}
	return s.outcomeOf(b)
}

// reloadTwice reloads the edited file during the fill of one that also has another view.
func (s *scenario) reloadTwice(edited *sqlFile) error {
	detour := edited.clone()
	s.detours++
	extra := statement{kind: viewStatement, name: fmt.Sprint("detour", s.detours)}
	s.setQuery(detour, &extra, s.anyInput(detour, ""))
	detour.statements = append(detour.statements, extra)
	s.t.Logf("the first reload also has %s", &extra)
	s.expectMixturesOf(detour)
	first := s.beginReload(detour)
	s.perhapsWrite()
	err := s.refusalOf(s.replicas[0], "reload", edited)
	<-first.ended
	// The first reload may be cancelled or refused. If it has taken effect, the second only removes a view.
	if first.code != exitUsage && (first.code != 0 || err != nil) {
		s.t.Fatalf("the first reload exits with status %d:\n%s\nthe second gives %v", first.code, first.output, err)
	}
	return err
}

// killFill kills the process while it fills, and starts the edited file. Rows change only afterwards, as in killReload.
func (s *scenario) killFill(edited *sqlFile) error {
	b := s.beginReload(edited)
	s.kill(s.replicas[0])
	<-b.ended
	s.perhapsWrite()
	return s.startOrRollBack(s.replicas[0], edited)
}

// killTakeover kills the standby that has taken over with the edited file while it fills. The other replica then takes
// over a journal that has some of the staged rows.
func (s *scenario) killTakeover(edited *sqlFile) error {
	leader := s.leader()
	standby := s.replicas[1-slices.Index(s.replicas, leader)]
	s.stop(standby)
	if err := s.startOrRollBack(standby, edited); err != nil {
		return err
	}
	s.must(leader.cmd.Process.Signal(syscall.SIGTERM))
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		st, err := s.status(standby)
		s.must(err)
		if st.Role != "standby" && (st.Ready || strings.Contains(fmt.Sprint(st.Reasons), "applying")) {
			s.t.Logf("%s has taken over: %q", standby.name, st.Reasons)
			break
		}
	}
	s.kill(standby)
	s.reap(leader, 0)
	s.perhapsWrite()
	s.must(s.start(leader, edited))
	s.leader()
	s.must(s.start(standby, edited))
	return nil
}

// noteTruths remembers the rows that each sink's query has now, in the running version and in the one being applied.
func (s *scenario) noteTruths() {
	for _, f := range append([]*sqlFile{s.file, s.applying}, s.passing...) {
		if f == nil {
			continue
		}
		for _, st := range f.all(sinkStatement) {
			to := s.data.destinations[st.name]
			to.unordered = to.unordered || !s.isReplicated(f, st)
			if !to.unordered {
				rows, err := answerOf(s.t.Context(), s.data.db, f.forPostgres(st.selectText()))
				s.must(err)
				to.truths = append(to.truths, rows...)
			}
		}
	}
}

// isReplicated reports whether all input of a statement arrives in the order of the database's transactions.
func (s *scenario) isReplicated(f *sqlFile, st *statement) bool {
	if st.kind == tableStatement {
		return s.data.tables[st.name] == replication
	}
	return f.where(func(in *statement) bool { return slices.Contains(st.reads, in.name) && !s.isReplicated(f, in) }) == nil
}

// replicatedTables returns a running scenario that reads t1 from PostgreSQL, with a view and a sink.
func replicatedTables(t *testing.T, pg *testenv.PostgresServer) *scenario {
	s := &scenario{t: t, mode: alone, rng: rand.New(rand.NewPCG(1, 0))}
	s.data = newDataset(t, testenv.Kafka(t), pg.Database(t, testenv.CollationC))
	for _, name := range tableNames {
		s.data.createTable(name, replication)
		s.data.exec("INSERT INTO " + name + " VALUES (100, 1, 2, 3)") // which no write deletes
		s.data.changes = append(s.data.changes, rowChange{table: name, id: 100, row: `{"id":100,"k":1,"v":2,"w":3}`})
		s.data.write(s.rng, name, 8)
	}
	s.file = s.emptyFile()
	s.file.statements = []statement{
		s.data.declaration("t1"),
		{kind: viewStatement, name: "totals", query: shape{columns: "k AS id, count(*) AS k, min(v) AS v", from: "t1 GROUP BY k"}},
		s.changeSinkOf("kept", shape{columns: "id, k, v", from: "totals"}),
	}
	s.deploy()
	s.check()
	return s
}

func (s *scenario) changeSinkOf(name string, query shape) statement {
	if s.data.destinations[name] == nil {
		s.data.destinations[name] = s.data.changeTable(name)
	}
	return statement{kind: sinkStatement, name: name, options: s.data.destinations[name].options, query: query}
}

// addDivisions adds a table, a column, and a sink that divides by zero until both are copied.
func (s *scenario) addDivisions(f *sqlFile) {
	f.statements[0].wide = true
	divisions := shape{columns: "id, 100 / (SELECT count(*) FROM t2) AS k, 100 / coalesce(w + 1, 0) AS v", from: "t1"}
	f.statements = append(f.statements, s.data.declaration("t2"), s.changeSinkOf("ratios", divisions))
}

func TestMigrateCopiesBeforeItJudgesAQuery(t *testing.T) {
	t.Parallel()
	s := replicatedTables(t, testenv.Postgres(t))
	s.mustEdit(func(f *sqlFile) error {
		r := s.replicas[0]
		s.stop(r)
		s.write()
		return errors.Join(s.refusalOf(r, "migrate", f), s.start(r, f))
	}, s.addDivisions)
	s.check()
	s.take(writeStep)
}

// A lock keeps the new table from being published, so the fill lasts for as long as the test wants.
func TestViewsAdvanceWhileAFillWaitsForItsCopy(t *testing.T) {
	t.Parallel()
	s := replicatedTables(t, testenv.OwnPostgres(t, testenv.Set("wal_level", "logical")))
	r := s.replicas[0]
	locker, err := pgx.Connect(t.Context(), s.data.url)
	s.must(err)
	defer locker.Close(t.Context())
	_, err = locker.Exec(t.Context(), "BEGIN; LOCK t2 IN SHARE UPDATE EXCLUSIVE MODE")
	s.must(err)

	s.mustEdit(func(edited *sqlFile) error {
		cancelled := s.beginReload(edited)
		s.must(s.refusalOf(r, "reload", s.file))
		if err := s.outcomeOf(cancelled); !strings.Contains(fmt.Sprint(err), "cancelled") {
			t.Fatalf("after a reload of the previous file, the first one gives %v", err)
		}
		b := s.beginReload(edited)
		s.write()
		s.checkViews()
		s.checkSinks()
		s.checkSavepoint()
		if !b.running() {
			t.Fatalf("the reload has ended before its copy: %s", b.output)
		}
		s.must(locker.Close(t.Context()))
		s.write()
		return s.outcomeOf(b)
	}, s.addDivisions)
	s.check()
	s.take(writeStep)
	if log := r.output(); strings.Contains(log, "other batches wait") || strings.Contains(log, "copied once more") {
		t.Error("a batch has had to load the tables")
	}
}

// The recorded batches lack the rows that a fill has copied.
func TestAFillFromRecordedBatchesHasTheTablesThatWereCopied(t *testing.T) {
	t.Parallel()
	s := replicatedTables(t, testenv.Postgres(t))
	s.data.createTable("events", appendedEvents)
	s.data.write(s.rng, "events", 8)
	s.mustEdit(s.reload, func(f *sqlFile) {
		f.statements[0].wide = true
		f.statements = append(f.statements, s.data.declaration("t2"), s.data.declaration("events"))
	})
	s.checkViews()
	s.mustEdit(s.reload, func(f *sqlFile) {
		joined := shape{columns: "e.id, a.w AS k, b.v", from: "events e LEFT JOIN t1 a USING (id) LEFT JOIN t2 b USING (id)"}
		f.statements = append(f.statements, statement{kind: viewStatement, name: "joined", query: joined})
	})
	s.check()
	s.take(writeStep)
}
