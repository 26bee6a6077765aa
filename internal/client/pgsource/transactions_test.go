//go:build realsql

package pgsource

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/format/rowchange"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// interleaving is a fixture with several writers. Its server spills a transaction to disk after about 500 rows.
type interleaving struct {
	*fixture
	writers map[string]*fixture
}

func newInterleaving(t *testing.T, server *testenv.PostgresServer, setup ...string) *interleaving {
	t.Helper()
	f := fixtureOn(t, server, time.Hour)
	f.sql("ALTER DATABASE " + f.sql("SELECT current_database()") + " SET logical_decoding_work_mem = '64kB'")
	f.sql(`CREATE SEQUENCE ids START 10; CREATE TABLE other (id int); CREATE TYPE mood AS ENUM ('ok');
		ALTER TABLE a ADD m mood, ADD s text; ALTER TABLE a ALTER s SET STORAGE EXTERNAL;` + strings.Join(setup, ";"))
	w := &interleaving{fixture: f, writers: map[string]*fixture{}}
	w.writeLive()
	return w
}

// write runs steps. Each is the name of a connection, a colon, and statements.
func (w *interleaving) write(steps ...string) {
	w.t.Helper()
	for _, step := range steps {
		name, statements, _ := strings.Cut(step, ":")
		if w.writers[name] == nil {
			c, err := w.db.connect(w.t.Context(), forQueries)
			if err != nil {
				w.t.Fatal(err)
			}
			w.t.Cleanup(c.close)
			w.writers[name] = &fixture{t: w.t, admin: c}
			w.writers[name].sql("SET search_path = public")
		}
		w.writers[name].sql(statements)
	}
}

// writeLive starts the receiver, lets it catch up before and after each step, and stops it.
func (w *interleaving) writeLive(steps ...string) {
	w.t.Helper()
	ctx, stop := context.WithCancelCause(w.t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop(nil)
	running.Go(func() {
		var err error
		for err == nil || sqlState(err) == objectInUse {
			err = w.Run(ctx, w.in)
		}
		stop(err)
	})
	catchUp := func(after string) {
		waiting, cancel := context.WithTimeout(ctx, 2*time.Minute)
		defer cancel()
		if err := w.Sync(waiting); err != nil {
			w.t.Fatalf("after %s: %v", after, err)
		}
	}
	catchUp("the start")
	for _, step := range steps {
		w.write(step)
		catchUp(step)
	}
}

// agree checks that the receiver gets each row of the tables once. The writers may only have inserted and truncated.
func (w *interleaving) agree() {
	w.t.Helper()
	w.writeLive()
	for i, table := range w.tables {
		var got []string
		for _, record := range w.in.records {
			if id, ok := strings.CutPrefix(record, fmt.Sprintf("%d%c", i, rowchange.Set)); ok {
				got = append(got, id)
			} else if record == fmt.Sprintf("%d%c", i, rowchange.Truncate) {
				got = nil
			}
		}
		want := strings.Fields(w.sql("SELECT string_agg(id::text, ' ') FROM " + table.Name))
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			w.t.Errorf("the %d received rows differ from the %d of %s", len(got), len(want), table.Name)
		}
	}
}

// insertRows returns a statement that inserts n new rows.
func insertRows(table string, n int) string {
	return fmt.Sprintf("INSERT INTO %s SELECT nextval('ids') FROM generate_series(1, %d);", table, n)
}

const insertLargeValues = "INSERT INTO a SELECT nextval('ids'), 'ok', repeat('x', 100000) FROM generate_series(1, 2);"

// The cases have a server of their own and take turns, because an open transaction delays the creation of any slot.
func TestLargeTransactions(t *testing.T) {
	t.Parallel()
	server := testenv.OwnPostgres(t, testenv.Set("wal_level", "logical"), testenv.Set("max_prepared_transactions", "2"))
	a := insertRows("a", 1200)
	b := insertRows("b", 1200)
	few := insertRows("a", 1) + insertRows("b", 1)
	for name, steps := range map[string][]string{
		"interleaved": {
			"x: BEGIN;" + a, "y: BEGIN;" + b, "z: BEGIN;" + a, "w:" + few, "x:" + b, "y: COMMIT", "z: ROLLBACK", "x: COMMIT",
		},
		"savepoints": {
			"x: BEGIN; SAVEPOINT p; SAVEPOINT q;" + a + "RELEASE q;" + b, "x: SAVEPOINT r;" + a, "x: ROLLBACK TO r; COMMIT",
			"x: BEGIN; SAVEPOINT p;" + a, "x: ROLLBACK",
			`x: DO $$ BEGIN FOR i IN 1..900 LOOP BEGIN
				INSERT INTO a VALUES (nextval('ids')); PERFORM 1 / (i % 3);
			EXCEPTION WHEN division_by_zero THEN END; END LOOP; END $$`,
		},
		"definitions": {
			"x: BEGIN; TRUNCATE a;" + a + "SAVEPOINT p; TRUNCATE b;" + b + "COMMIT",
			"y: BEGIN;" + a, "x: BEGIN; ALTER TABLE b DROP id, ADD n int, ADD id text;" + b, "x: ROLLBACK", "w:" + few,
			"x: BEGIN; ALTER TABLE b ADD n int;" + b + "COMMIT", "x: ALTER TABLE b DROP n", "y:" + b + "COMMIT",
		},
		"prepared": {
			"x: BEGIN; SAVEPOINT p;" + a + insertLargeValues, "x: PREPARE TRANSACTION 'x'",
			"y: BEGIN;" + a + "PREPARE TRANSACTION 'y'", "z:" + a, "z: ROLLBACK PREPARED 'y'", "z: COMMIT PREPARED 'x'",
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newInterleaving(t, server)
			w.writeLive(steps...)
			w.agree()
			w.write(steps...) // the server now knows of each rollback before it decodes the changes
			w.agree()
		})
	}
	t.Run("rollback after a restart and a new partition", func(t *testing.T) {
		w := newInterleaving(t, server, "DROP TABLE b", "CREATE TABLE b (id int PRIMARY KEY) PARTITION BY LIST (id)",
			"CREATE TABLE spare (id int PRIMARY KEY)")
		w.writeLive("x: BEGIN;" + a + "SAVEPOINT p;" + insertRows("a", 6000))
		w.write("y: ALTER TABLE b ATTACH PARTITION spare DEFAULT", "x: ROLLBACK TO p")
		w.writeLive("x:" + few + "COMMIT")
		w.agree()
	})
	// A server that decoded these rows before their commit would wait for the lock on their type, and send nothing else.
	t.Run("open ALTER TYPE", func(t *testing.T) {
		w := newInterleaving(t, server, "CREATE TYPE pair AS (x int)", "ALTER TABLE b ADD p pair")
		w.writeLive("x: BEGIN; ALTER TYPE pair ADD ATTRIBUTE y int",
			"x: INSERT INTO b SELECT nextval('ids'), '(1,2)' FROM generate_series(1, 1200)", "y:"+a, "x: ROLLBACK")
		w.agree()
	})
	t.Run("busy sender", func(t *testing.T) { testBusySender(t, fixtureOn(t, server, time.Hour)) })
	for _, seed := range testenv.Seeds(t, 1) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			w := newInterleaving(t, server)
			w.writeAtRandom(rand.New(rand.NewPCG(seed, 0)))
			w.agree()
		})
	}
}

// writeAtRandom runs transactions on three connections, which stay open while the receiver stops and starts.
func (w *interleaving) writeAtRandom(rng *rand.Rand) {
	const begin = "BEGIN; SAVEPOINT p; SAVEPOINT q;"
	randomSteps := func(count int) (steps []string) {
		for range count {
			n := []int{1, 300, 700, 4500}[rng.IntN(4)]
			choices := []string{
				insertRows("a", n), insertRows("b", n), insertRows("b", n), insertRows("other", n), insertLargeValues,
				"SAVEPOINT q", "RELEASE q; SAVEPOINT q", "ROLLBACK TO q", "ROLLBACK TO p; SAVEPOINT q",
				"COMMIT;" + begin, "ROLLBACK;" + begin,
			}
			steps = append(steps, fmt.Sprintf("%d:%s", rng.IntN(3), choices[rng.IntN(len(choices))]))
		}
		return steps
	}
	w.write("0:"+begin, "1:"+begin, "2:"+begin)
	for range 5 {
		w.write(randomSteps(rng.IntN(8))...)
		w.writeLive(randomSteps(8)...)
	}
	w.write("0: COMMIT", "1: COMMIT", "2: COMMIT")
}

// testBusySender silences the WAL sender with a lock on a catalog that it needs to print a value.
func testBusySender(t *testing.T, f *fixture) {
	f.sql("CREATE TYPE mood AS ENUM ('ok'); ALTER TABLE a ADD m mood DEFAULT 'ok'")
	f.catchUpAndStop()
	observer := &session{control: f.admin, state: state{Slot: f.Status().Subscription}}
	isBusy := func() bool {
		busy, err := observer.isSenderBusy(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return busy
	}
	const ofSender = " FROM pg_stat_activity WHERE backend_type = 'walsender' AND datname = current_database()"
	f.until(func() bool { return f.sql("SELECT count(*)"+ofSender) == "0" })
	if isBusy() {
		t.Error("a slot without a sender counts as busy")
	}

	running := f.follow()
	w := &interleaving{fixture: f, writers: map[string]*fixture{}}
	w.write("x: BEGIN; INSERT INTO a VALUES (3)", "y: BEGIN; LOCK pg_enum", "x: COMMIT")
	f.until(func() bool { return f.sql("SELECT wait_event_type"+ofSender) == "Lock" })
	if !isBusy() {
		t.Error("a sender that waits for a lock does not count as busy")
	}
	if testenv.Full() {
		select {
		case <-running.Done():
			t.Fatal(context.Cause(running))
		case <-time.After(maxSilence + senderCheckEvery):
		}
	}
	w.write("y: COMMIT")
	if err := f.Sync(running); err != nil {
		t.Fatal(err)
	}
	f.has("0L 0S1 1L 1S2 0S3")
	f.until(func() bool { return !isBusy() })
}
