package deployments

import (
	"database/sql"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/state/sqlstate"
	"github.com/tridentd/tridentd/txstate/kafkajournal"
)

// database is a SQL database to which a state is written through.
type database struct {
	t     *testing.T
	db    *sql.DB
	store sqlstate.Store
}

func newDatabase(t *testing.T) *database {
	path := filepath.Join(t.TempDir(), "shop.db")
	db, err := sql.Open("sqlite", path+"?_pragma=busy_timeout(60000)")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return &database{t: t, db: db, store: sqlstate.SQLite(path).Table("accounts")}
}

func writtenThrough[V any](to engine.Outside, count int64, v V, opts ...engine.PipelineOption) *engine.Pipeline {
	p := engine.New("shop", opts...)
	in := engine.GroupBy(numbers(p, count), self, "id")
	engine.UpdateByKey(in, "rows", func(k *engine.Keyed[int64, V, int64], _ int64) error {
		k.Set(v)
		return nil
	})
	engine.WriteThrough(p, "rows", to)
	return p
}

// alter runs the statement that a refusal advises.
func (d *database) alter(refusal error) {
	d.t.Helper()
	expectError(d.t, refusal, "ALTER TABLE")
	if _, err := d.db.Exec(regexp.MustCompile(`ALTER TABLE [\w" ]+`).FindString(refusal.Error())); err != nil {
		d.t.Fatal(err)
	}
}

func (d *database) expect(want string) {
	d.t.Helper()
	const query = `SELECT string_agg(cents || '/' || coalesce(points || '', 'null'), ' ' ORDER BY id) FROM accounts`
	var got string
	if err := d.db.QueryRow(query).Scan(&got); err != nil || got != want {
		d.t.Errorf("the table has %s, want %s; error %v", got, want, err)
	}
}

const missingColumn = "has no column points"

func (s *site) run(p *engine.Pipeline) error {
	return engine.Run(s.t.Context(), p, engine.Options{DataDir: s.dir, UntilCaughtUp: true})
}

func TestExternalStateIsCheckedBeforeTheStoreChanges(t *testing.T) {
	testMissingColumn(t, newDatabase(t))
}

func testMissingColumn(t *testing.T, d *database) {
	s := newSite(t)
	s.deploy(writtenThrough(d.store, 1, cash{5}))
	v2 := writtenThrough(d.store, 3, withPoints{6, 700}, accept("points"))
	for _, dryRun := range []bool{true, false} {
		_, err := s.migrate(v2, admin.MigrateOptions{DryRun: dryRun})
		expectError(t, err, "the change is refused", missingColumn)
	}
	refusal := s.run(v2)
	expectError(t, refusal, "the change is refused", missingColumn)
	s.deploy(writtenThrough(d.store, 2, cash{5}))

	d.alter(refusal)
	s.deploy(v2)
	d.expect("5/0 5/0 6/700")

	s.deploy(writtenThrough(d.store, 4, cash{5}, dropFields("back", "rows:points")))
	d.expect("5/0 5/0 6/700 5/null") // a column that is no longer written stays as it is
}

func TestExternalStateThatMayBeAlteredPasses(t *testing.T) { testAlterableTable(t, newDatabase(t)) }

func testAlterableTable(t *testing.T, d *database) {
	s := newSite(t)
	s.deploy(writtenThrough(d.store, 1, cash{5}))
	s.deploy(writtenThrough(d.store.CreateTable(), 2, withPoints{6, 700}, accept("points")))
	d.expect("5/0 6/700")
}

func TestExternalStateIsCheckedWithoutAMigration(t *testing.T) {
	type narrow struct{ Cents int32 }
	s := newSite(t)
	d := newDatabase(t)
	s.deploy(writtenThrough(d.store, 1, narrow{5}))
	if _, err := d.db.Exec("CREATE TABLE wide (id INTEGER NOT NULL PRIMARY KEY)"); err != nil {
		t.Fatal(err)
	}
	expectError(t, s.run(writtenThrough(d.store.Table("wide"), 2, cash{6})), "has no column cents")
	s.deploy(writtenThrough(d.store, 2, narrow{7}), holds("rows", map[int64]narrow{1: {5}, 2: {7}}))
}

func TestRolloutStallsOnAnExternalState(t *testing.T) {
	for name, slots := range map[string]int{"standby": 0, "cluster": 2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			broker, err := kfake.NewCluster(kfake.NumBrokers(1))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(broker.Close)
			journal := kafkajournal.New(kafka.Config{Brokers: broker.ListenAddrs(), Timeout: time.Minute})
			opts := []engine.PipelineOption{engine.WithLedger(engine.Ledger{In: journal.Lease(time.Minute)})}
			if slots > 0 {
				opts = append(opts, engine.WithCluster(engine.Cluster{Slots: slots}))
			}
			launch := func(p *engine.Pipeline) *engine.Handle {
				return start(t, p, engine.Options{DataDir: t.TempDir(), Standby: slots == 0})
			}
			d := newDatabase(t)
			old := launch(writtenThrough(d.store, 1, cash{5}, opts...))
			await(t, old)

			v2 := writtenThrough(d.store, 2, withPoints{6, 700}, append(opts, accept("points"))...)
			refusal := launch(v2).Wait()
			expectError(t, refusal, "the change is refused", missingColumn)
			await(t, old, holds("rows", map[int64]cash{1: {5}}))

			d.alter(refusal)
			stop(t, old)
			next := launch(v2)
			await(t, next)
			stop(t, next)
			d.expect("5/0 6/700")

			opts = append(opts, dropFields("back", "rows:points"))
			expectError(t, launch(writtenThrough(d.store, 3, cash{5}, opts...)).Wait(), "savepoints.to")
			opts = append(opts, engine.WithSavepoints(engine.Savepoints{To: t.TempDir()}))
			back := launch(writtenThrough(d.store, 3, cash{5}, opts...))
			await(t, back)
			stop(t, back)
			d.expect("5/0 6/700 5/null")
		})
	}
}
