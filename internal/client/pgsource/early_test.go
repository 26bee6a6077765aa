//go:build realsql

package pgsource

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// scratch counts the scratch files of a receiver, and can make them fail.
type scratch struct {
	dir           string
	created, open atomic.Int32
	// If these are not 0, writes and reads fail beyond that offset.
	writable, readable int64
	// damages makes writes change the value 1234.
	damages bool
}

type scratchFile struct {
	*os.File
	of   *scratch
	size int64
}

func (s *scratch) create() (spill.File, error) {
	file, err := os.CreateTemp(s.dir, "")
	s.created.Add(1)
	s.open.Add(1)
	return &scratchFile{File: file, of: s}, err
}

func (f *scratchFile) Write(b []byte) (int, error) {
	f.size += int64(len(b))
	if f.of.writable != 0 && f.size > f.of.writable {
		return 0, errors.New("the disk is full")
	}
	if f.of.damages {
		b = bytes.ReplaceAll(b, []byte("1234"), []byte("1235"))
	}
	return f.File.Write(b)
}

func (f *scratchFile) ReadAt(b []byte, offset int64) (int, error) {
	if f.of.readable != 0 && offset > f.of.readable {
		return 0, errors.New("the disk has failed")
	}
	return f.File.ReadAt(b, offset)
}

func (f *scratchFile) Close() error {
	f.of.open.Add(-1)
	return f.File.Close()
}

// commitInbox also records where and when each transaction with records has committed.
type commitInbox struct{ *memoryInbox }

func (in commitInbox) Commit(ctx context.Context, at receiver.Checkpoint) error {
	in.locked(func() {
		if len(in.open) > 0 && !at.Time.IsZero() {
			in.open = append(in.open, fmt.Sprint(at))
		}
	})
	return in.memoryInbox.Commit(ctx, at)
}

// twins are two receivers of one database. The oracle has no scratch files, and so uses protocol version 1.
type twins struct {
	*fixture
	oracle  *fixture
	scratch scratch
	writers map[string]*fixture
}

func newTwins(t *testing.T, server *testenv.PostgresServer, setup ...string) *twins {
	t.Helper()
	f := fixtureOn(t, server, time.Hour)
	f.sql("ALTER DATABASE " + f.sql("SELECT current_database()") + " SET logical_decoding_work_mem = '64kB'")
	f.sql(`CREATE SEQUENCE ids START 10; CREATE TABLE other (id int); CREATE TYPE mood AS ENUM ('ok');
		ALTER TABLE a ADD m mood, ADD s text; ALTER TABLE a ALTER s SET STORAGE EXTERNAL;` + strings.Join(setup, ";"))
	w := &twins{fixture: f, writers: map[string]*fixture{}}
	w.oracle = &fixture{Receiver: f.db.newReceiver(f.env, f.tables), t: t, admin: f.admin, in: new(memoryInbox)}
	w.scratch.dir = t.TempDir()
	f.env.NewScratchFile = w.scratch.create
	w.oracle.catchUpAndStop()
	w.catchUpAndStop()
	return w
}

// during runs the receiver while do runs, and then until it has caught up.
func (f *fixture) during(do func(catchUp func())) {
	f.t.Helper()
	ctx, stop := context.WithCancelCause(f.t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop(nil)
	running.Go(func() {
		var err error
		for err == nil || sqlState(err) == objectInUse {
			err = f.Run(ctx, commitInbox{f.in})
		}
		stop(err)
	})
	catchUp := func() {
		if err := f.Sync(ctx); err != nil {
			f.t.Fatal(err)
		}
	}
	do(catchUp)
	catchUp()
}

func (f *fixture) catchUp() { f.during(func(func()) {}) }

// write runs steps. Each is the name of a connection, a colon, and statements.
func (w *twins) write(steps ...string) {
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

// writeLive lets the receiver read each step before the next one.
func (w *twins) writeLive(steps ...string) {
	w.during(func(catchUp func()) {
		for _, step := range steps {
			w.write(step)
			catchUp()
		}
		if n := w.scratch.open.Load(); n != 0 {
			w.t.Errorf("%d files have outlasted their transactions", n)
		}
	})
}

// agree checks that both receivers get the same transactions.
func (w *twins) agree(fallsBack bool) {
	w.t.Helper()
	w.catchUp()
	w.oracle.catchUp()
	if got, want := w.in.records, w.oracle.in.records; !slices.Equal(got, want) {
		w.t.Errorf("the %d records differ from the %d of protocol version 1", len(got), len(want))
	}
	early := canSendEarly(w.admin.ParameterStatus("server_version"))
	if created, open := w.scratch.created.Load(), w.scratch.open.Load(); (created > 0) != early || open != 0 {
		w.t.Errorf("%d files were created, and %d are open", created, open)
	}
	if (w.fallback != nil) != (fallsBack && early) {
		w.t.Errorf("has fallen back: %t", w.fallback != nil)
	}
}

// insertRows returns a statement that inserts n new rows. A block has about 500.
func insertRows(table string, n int) string {
	return fmt.Sprintf("INSERT INTO %s SELECT nextval('ids') FROM generate_series(1, %d);", table, n)
}

const insertLargeValues = "INSERT INTO a SELECT nextval('ids'), 'ok', repeat('x', 100000) FROM generate_series(1, 2);"

func TestEarlyTransactionsEqualCommittedOnes(t *testing.T) {
	t.Parallel()
	a, b, few := insertRows("a", 1200), insertRows("b", 1200), insertRows("a", 1)+insertRows("b", 1)
	steps := []string{
		// Later transactions rely on the descriptions in blocks.
		"x: BEGIN;" + a + b, "x: COMMIT", "y:" + few,
		// Interleaved transactions commit in another order, or not at all.
		"x: BEGIN;" + a, "y: BEGIN;" + b, "z: BEGIN;" + a, "w:" + few, "x:" + b, "y: COMMIT", "z: ROLLBACK", "x: COMMIT",
		// Savepoints are nested or many, or are rolled back without changes or with their transaction.
		"x: BEGIN; SAVEPOINT p; SAVEPOINT q;" + a + "RELEASE q;" + b, "x: SAVEPOINT r; ROLLBACK TO r; COMMIT",
		"x: BEGIN; SAVEPOINT p;" + a, "x: ROLLBACK",
		`x: DO $$ BEGIN FOR i IN 1..1500 LOOP BEGIN
			INSERT INTO a VALUES (nextval('ids') + 0 / (i % 3));
		EXCEPTION WHEN division_by_zero THEN END; END LOOP; END $$`,
		// Descriptions that are rolled back do not apply to others, and the definitions of other tables do not matter.
		"y: BEGIN;" + a, "x: BEGIN; ALTER TABLE b DROP id, ADD n int, ADD id text;" + b, "x: ROLLBACK", "w:" + few,
		"x: BEGIN; SAVEPOINT p; ALTER TABLE b RENAME id TO n;" + b, "x: ROLLBACK TO p", "w:" + few, "x: ROLLBACK",
		"w: TRUNCATE other", "y:" + b + "COMMIT",
		// Large values, updates, deletes, messages, and a transaction with nothing for us.
		"x: BEGIN;" + insertLargeValues + "UPDATE a SET id = -id; SELECT pg_logical_emit_message(true, 'p', 'x')",
		"x: SELECT pg_logical_emit_message(false, 'p', 'x'); DELETE FROM a; COMMIT", "x:" + insertRows("other", 1200),
	}
	w := newTwins(t, testenv.Postgres(t))
	w.writeLive(steps...)
	w.agree(false)
	w.write(steps...) // the server now knows of each rollback before it decodes the changes
	w.agree(false)
}

// A new session makes the server spill the subtransaction before it sends it. It then does not report the rollback.
func TestEarlyTransactionWithUnreportedRollback(t *testing.T) {
	t.Parallel()
	w := newTwins(t, testenv.Postgres(t))
	w.write("x: BEGIN;" + insertRows("a", 1) + "SAVEPOINT p;" + insertRows("b", 6000))
	w.catchUp()
	w.writeLive("x:"+insertRows("b", 1), "x: ROLLBACK TO p;"+insertRows("b", 1)+"COMMIT")
	w.agree(true)
}

func TestEarlyTransactionFallsBack(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(*twins){
		"write":  func(w *twins) { w.scratch.writable = 50000 },
		"read":   func(w *twins) { w.scratch.readable = 50000 },
		"damage": func(w *twins) { w.scratch.damages = true },
		"savepoint": func(w *twins) {
			w.writeLive("x: BEGIN; SAVEPOINT p;"+insertRows("a", 1200), "x: ROLLBACK TO p;"+insertRows("a", 1)+"COMMIT")
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTwins(t, testenv.Postgres(t))
			fail(w)
			w.write("x:" + insertRows("a", 3000))
			w.agree(true)
		})
	}
}

func TestEarlyTransactionsResumeAfterAFallback(t *testing.T) {
	t.Parallel()
	w := newTwins(t, testenv.Postgres(t))
	w.write("x: BEGIN; ALTER TABLE b ADD n int;" + insertRows("b", 3000) + "COMMIT")
	w.agree(true)
	if w.fallback != nil {
		w.fallback.passed = time.Now().Add(-minFallback)
	}
	w.scratch.created.Store(0)
	w.writeLive("x:"+insertRows("a", 1), "x:"+insertRows("a", 3000))
	w.agree(false)
}

func TestEarlyTransactionWithChangedDefinitions(t *testing.T) {
	t.Parallel()
	a, b := insertRows("a", 1200), insertRows("b", 1200)
	w := newTwins(t, testenv.Postgres(t))
	for _, steps := range [][]string{
		{"x: BEGIN;" + a, "y: ALTER TABLE b ADD n int", "x:" + b + "COMMIT"},
		{"x: BEGIN;" + b + "ALTER TABLE b REPLICA IDENTITY FULL;" + b + "COMMIT"},
		{"x: BEGIN; TRUNCATE a;" + a + "SAVEPOINT p; TRUNCATE b;" + b + "COMMIT"},
	} {
		w.write(steps...)
		w.agree(true)
		w.fallback = nil
	}
	// A change that was found before a transaction began does not matter.
	w.write("x:" + a + b)
	w.agree(false)
	// The commit finds a change that no earlier check has found.
	w.during(func(catchUp func()) {
		w.write("x: BEGIN;" + a)
		catchUp()
		w.write("y: ALTER TABLE b ADD o int", "x:"+b+"COMMIT")
		w.until(func() bool { return w.scratch.open.Load() == 0 })
	})
	w.agree(true)
}

const partitionB = "DROP TABLE b; CREATE TABLE b (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE TABLE spare (id int PRIMARY KEY)"

// The server notices the rollback at the last change of a spilled subtransaction that has no rows for us, and reports
// nothing. The partition is still empty when the receiver finds it, so it is not copied either.
func TestEarlyTransactionThatMissesAChangeWithoutATrace(t *testing.T) {
	t.Parallel()
	w := newTwins(t, testenv.Postgres(t), partitionB, "CREATE TABLE uncached (id int)")
	w.write("x: BEGIN;"+insertRows("a", 1)+insertRows("other", 1200),
		"x: SAVEPOINT p;"+insertRows("other", 6000)+insertRows("uncached", 1))
	w.catchUp() // the next session makes the server spill all that
	w.write("y: ALTER TABLE b ATTACH PARTITION spare DEFAULT", "x: ROLLBACK TO p")
	w.oracle.catchUp()
	w.writeLive("y:"+insertRows("a", 1), "x:"+insertRows("b", 1)+"COMMIT")
	w.agree(true)
}

// A transaction that is decoded with an old catalog leaves nothing of it in the server's caches.
func TestEarlyTransactionThatMissesAChangeHarmsNoOther(t *testing.T) {
	t.Parallel()
	w := newTwins(t, testenv.Postgres(t), partitionB)
	w.write("x: BEGIN;"+insertRows("a", 1)+"SAVEPOINT p;"+insertRows("other", 1), "y: ALTER TABLE b ATTACH PARTITION spare DEFAULT",
		"x:"+insertRows("other", 1200)+"ROLLBACK TO p")
	w.oracle.catchUp()
	many, one := insertRows("b", 1200), insertRows("b", 1)
	w.writeLive("y:"+insertRows("a", 1), "x:"+many, "y:"+one, "x: ROLLBACK", "y:"+one)
	w.agree(w.fallback != nil) // on a busy server, the ALTER TABLE itself may arrive early
}

// See checkDefinitions. The server omits the rows of an attached partition, and fails on those of a created one.
func TestEarlyTransactionThatMissesAChangeOfTheCatalog(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]string{
		"attached": "ALTER TABLE b ATTACH PARTITION spare DEFAULT",
		"created":  "CREATE TABLE added PARTITION OF b DEFAULT",
	} {
		t.Run(name, func(t *testing.T) {
			w := newTwins(t, testenv.Postgres(t), partitionB)
			w.write("x: BEGIN;"+insertRows("a", 1)+"SAVEPOINT p;"+insertRows("other", 1), "y:"+change,
				"x:"+insertRows("other", 1200)+"ROLLBACK TO p;"+insertRows("b", 1)+"COMMIT; DELETE FROM b")
			w.agree(true)
		})
	}
}

func TestEarlyPreparedTransactions(t *testing.T) {
	t.Parallel()
	w := newTwins(t, testenv.OwnPostgres(t, testenv.Set("wal_level", "logical"), testenv.Set("max_prepared_transactions", "300")))
	a := insertRows("a", 1200)
	w.writeLive("x: BEGIN; SAVEPOINT p;"+a+"SAVEPOINT q;"+a, "x: PREPARE TRANSACTION 'x'",
		"y: BEGIN;"+a+"PREPARE TRANSACTION 'y'", "z:"+a, "z: ROLLBACK PREPARED 'y'", "z: COMMIT PREPARED 'x'")
	w.agree(false)

	// They need no connections, so they are also the cheapest way to reach the limit.
	fillBlock := insertRows("a", 1) + "SELECT pg_logical_emit_message(true, 'p', repeat('x', 70000));"
	for _, n := range []int{maxUncommitted, maxUncommitted + 1} {
		for i := range n {
			w.write(fmt.Sprintf("x: BEGIN; %s PREPARE TRANSACTION '%d'", fillBlock, i))
		}
		for i := range n {
			w.write(fmt.Sprintf("x: COMMIT PREPARED '%d'", i))
		}
		w.agree(n > maxUncommitted)
	}
}

func TestRandomEarlyTransactions(t *testing.T) {
	t.Parallel()
	for _, seed := range testenv.Seeds(t, 1) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 0))
			w := newTwins(t, testenv.Postgres(t))
			const begin = "BEGIN; SAVEPOINT p; SAVEPOINT q;"
			w.write("0:"+insertRows("a", 1200), "0:"+begin, "1:"+begin, "2:"+begin)
			step := func() {
				n := []int{1, 300, 700, 4500}[rng.IntN(4)]
				choices := []string{
					insertRows("a", n), insertRows("b", n), insertRows("b", n), insertRows("other", n), insertLargeValues,
					"SAVEPOINT q", "RELEASE q; SAVEPOINT q", "ROLLBACK TO q", "ROLLBACK TO p; SAVEPOINT q",
					"COMMIT;" + begin, "ROLLBACK;" + begin,
				}
				w.write(fmt.Sprintf("%d:%s", rng.IntN(3), choices[rng.IntN(len(choices))]))
			}
			for range 5 {
				for range rng.IntN(8) {
					step()
				}
				w.fallback = nil
				w.during(func(catchUp func()) {
					for range 8 {
						catchUp()
						step()
					}
				})
			}
			w.write("0: COMMIT", "1: COMMIT", "2: COMMIT")
			w.catchUp()
			w.agree(w.fallback != nil) // that depends on where the blocks end
		})
	}
}

func TestReleasesThatCanSendEarly(t *testing.T) {
	for version, want := range map[string]bool{"14.18": false, "15.14 (Debian 15.14-1)": true, "17beta1": false, "18.0": true} {
		if got := canSendEarly(version); got != want {
			t.Errorf("%s: got %t", version, got)
		}
	}
}
