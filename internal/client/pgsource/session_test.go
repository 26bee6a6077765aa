//go:build realsql

package pgsource

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/format/pgoutput"
	"github.com/tridentd/tridentd/internal/format/rowchange"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// The tests here need to get between the steps of a session. Those in internal/test/e2e cover the rest.

// memoryInbox is an inbox whose only durable writes are those of Save.
type memoryInbox struct {
	onAppend func(table int) error

	mu      sync.Mutex
	saved   receiver.Saved
	open    []string
	records []string // of the committed transactions
	durable uint64
	saves   int
}

func (in *memoryInbox) locked(f func()) {
	in.mu.Lock()
	defer in.mu.Unlock()
	f()
}

func (in *memoryInbox) Saved() (saved receiver.Saved) {
	in.locked(func() { saved, in.open = in.saved, nil })
	return saved
}

func (in *memoryInbox) Append(_ context.Context, table int, record []byte) error {
	if in.onAppend != nil {
		if err := in.onAppend(table); err != nil {
			return err
		}
	}
	var c rowchange.Change
	err := c.Decode(record, 1)
	text := fmt.Sprintf("%d%c", table, c.Op)
	for _, cell := range slices.Concat(c.Old, c.New) {
		text += string(cell.Text)
	}
	in.locked(func() { in.open = append(in.open, text) })
	return err
}

func (in *memoryInbox) Commit(_ context.Context, at receiver.Checkpoint) error {
	in.locked(func() { in.records, in.open, in.saved.Position = append(in.records, in.open...), nil, at.Position })
	return nil
}

func (in *memoryInbox) Save(_ context.Context, state []byte) error {
	in.locked(func() { in.saved.State, in.durable, in.saves = state, in.saved.Position, in.saves+1 })
	return nil
}

func (in *memoryInbox) Durable() (durable uint64) {
	in.locked(func() { durable = in.durable })
	return durable
}

func (*memoryInbox) Suspend(context.Context, map[string]receiver.Suspension) error { return nil }

func (*memoryInbox) Full() bool                 { return false }
func (*memoryInbox) Wait(context.Context) error { return nil }

// fixture is a database with the tables a and b, and a receiver for them.
type fixture struct {
	*Receiver
	t     testing.TB
	admin *conn
	in    *memoryInbox
}

func newFixture(t testing.TB, poll time.Duration) *fixture {
	t.Helper()
	return fixtureOn(t, testenv.Postgres(t), poll)
}

func fixtureOn(t testing.TB, server *testenv.PostgresServer, poll time.Duration) *fixture {
	t.Helper()
	db := Database{URL: server.Database(t), Poll: poll}
	var tables []receiver.Table
	for _, name := range []string{"a", "b"} {
		tables = append(tables, receiver.Table{Source: name, Name: "public." + name, Columns: []string{"id"}, Key: []string{"id"}})
	}
	f := &fixture{t: t, in: new(memoryInbox)}
	f.Receiver = db.NewReceiver(receiver.Env{Pipeline: "Shop-1", Logger: hclog.NewNullLogger()}, tables).(*Receiver)
	var err error
	if f.admin, err = db.connect(t.Context(), forQueries); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		defer f.admin.close()
		const drop = "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE database = current_database()"
		f.until(func() bool { return f.admin.exec(context.Background(), "drop", drop) == nil })
	})
	f.sql("SET search_path = public; CREATE TABLE a (id int PRIMARY KEY); CREATE TABLE b (id int PRIMARY KEY); " +
		"INSERT INTO a VALUES (1); INSERT INTO b VALUES (2)")
	return f
}

func (f *fixture) sql(statements string) string {
	f.t.Helper()
	row, err := f.admin.row(context.Background(), statements, statements)
	if err != nil {
		f.t.Fatal(err)
	}
	return strings.Join(row, " ")
}

func (f *fixture) until(holds func() bool) {
	f.t.Helper()
	for deadline := time.Now().Add(time.Minute); !holds(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			f.t.Fatal("the condition does not come to hold")
		}
	}
}

// follow runs the receiver until the test ends, and waits until it has caught up. The context ends if it fails.
func (f *fixture) follow() context.Context {
	f.t.Helper()
	ctx, fail := context.WithCancelCause(f.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		var err error
		for err == nil {
			err = f.Run(ctx, f.in)
		}
		fail(err)
	})
	f.t.Cleanup(running.Wait)
	if err := f.Sync(ctx); err != nil {
		f.t.Fatal(err)
	}
	return ctx
}

func (f *fixture) has(want string) {
	f.t.Helper()
	f.in.locked(func() {
		if got := strings.Join(f.in.records, " "); got != want {
			f.t.Errorf("the inbox has %s, want %s", got, want)
		}
	})
}

// Each table skips exactly the transactions that its own copy has.
func TestInterruptedLoadKeepsFinishedTables(t *testing.T) {
	t.Parallel()
	f, interrupted := newFixture(t, 0), errors.New("interrupted")
	f.in.onAppend = func(table int) error {
		if table == 1 {
			return interrupted
		}
		return nil
	}
	if err := f.Run(t.Context(), f.in); !errors.Is(err, interrupted) {
		t.Fatal(err)
	}
	f.in.onAppend = nil
	f.sql("INSERT INTO a VALUES (3); INSERT INTO b VALUES (4)")
	f.follow()
	f.sql("UPDATE b SET id = 5 WHERE id = 4")
	if err := f.Sync(t.Context()); err != nil {
		t.Fatal(err)
	}
	f.has("0L 0S1 1L 1S2 1S4 0S3 1R45")
	if name := f.Status().Subscription; !strings.HasPrefix(name, "shop_1_") {
		t.Errorf("the slot is called %s", name)
	}
}

// newWideFixture adds empty tables to a fixture, until it has the given number.
func newWideFixture(t *testing.T, tables int) *fixture {
	f := newFixture(t, 0)
	for i := len(f.tables); i < tables; i++ {
		name := fmt.Sprint("t", i)
		f.sql("CREATE TABLE " + name + " (id int PRIMARY KEY)")
		table := f.tables[0]
		table.Source = name
		table.Name = "public." + name
		f.tables = append(f.tables, table)
	}
	return f
}

func TestAFailingCopyDoesNotRepeatEarlierOnes(t *testing.T) {
	t.Parallel()
	const tables, failing = 12, 11
	f := newWideFixture(t, tables)
	failed := errors.New("failed")
	f.in.onAppend = func(table int) error {
		if table == failing {
			return failed
		}
		return nil
	}
	if err := f.Run(t.Context(), f.in); !errors.Is(err, failed) {
		t.Fatal(err)
	}
	f.in.onAppend = nil
	f.in.records = nil
	f.follow()
	f.has("11L")
}

func TestALoadSavesManyTablesTogether(t *testing.T) {
	t.Parallel()
	const tables, failing = 12, 11
	f := newWideFixture(t, tables)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	interrupted := errors.New("interrupted")
	f.in.onAppend = func(table int) error {
		if table == failing {
			stop()
			return interrupted
		}
		return nil
	}
	if err := f.Run(ctx, f.in); !errors.Is(err, interrupted) {
		t.Fatal(err)
	}
	saved, err := stateOf(f.in.Saved())
	if err != nil || len(saved.Tables) < failing-1 {
		t.Fatalf("%d of %d copies are saved: %v", len(saved.Tables), failing, err)
	}
	f.in.onAppend = nil
	f.in.records = nil
	f.sql("INSERT INTO t10 VALUES (7)")
	f.follow()
	if len(saved.Tables) == failing { // a slow copy is saved at once
		f.has("11L 10S7")
	} else {
		f.has("10L 10S7 11L")
	}
}

// The server learns what has been received, and the slot still stays at what is durable.
func TestOnlyDurablePositionsAreConfirmed(t *testing.T) {
	t.Parallel()
	f := newFixture(t, time.Hour)
	f.follow()
	end := f.sql("INSERT INTO a VALUES (3); COMMIT; SELECT pg_current_wal_lsn()")
	const ours = " FROM pg_replication_slots JOIN pg_stat_replication ON pid = active_pid WHERE database = current_database()"
	f.until(func() bool { return f.sql("SELECT write_lsn >= '"+end+"'"+ours) == "t" })
	if got, want := f.sql("SELECT confirmed_flush_lsn"+ours), pgoutput.LSN(f.in.Durable()).String(); got != want || got == end {
		t.Errorf("the slot is at %s, want %s, before %s", got, want, end)
	}
}

// With a journal on the same server, saving a position writes log, which must not call for saving the next one.
func TestOwnLogIsNotSaved(t *testing.T) {
	t.Parallel()
	in := &memoryInbox{durable: 1 << 30}
	s := &session{Receiver: &Receiver{env: receiver.Env{Journaled: true}}, in: in}
	for _, c := range []struct {
		ahead uint64
		saves int
	}{{20 << 10, 0}, {1 << 20, 1}} {
		s.received.Store(1<<30 + c.ahead)
		if err := s.savePosition(t.Context()); err != nil || in.saves != c.saves {
			t.Errorf("%d bytes ahead: %d saves, want %d; %v", c.ahead, in.saves, c.saves, err)
		}
	}
}

// The decoder takes the server's messages, and refuses each of them cut short.
func TestMessagesOfTheServer(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 0)
	f.sql("CREATE TYPE mood AS ENUM ('ok'); ALTER TABLE a ADD m mood, ADD s text, ADD n int; ALTER TABLE a ALTER s SET STORAGE EXTERNAL; " +
		"CREATE PUBLICATION p FOR TABLE a, b")
	slot := newSlotName("messages")
	f.sql("SELECT pg_create_logical_replication_slot('" + slot + "', 'pgoutput', true)")
	f.sql("INSERT INTO a VALUES (2, 'ok', repeat('x', 9000)); UPDATE a SET id = 3 WHERE id = 2; DELETE FROM a WHERE id = 1; TRUNCATE a, b")
	messages := f.sql("SELECT string_agg(encode(data, 'hex'), ' ') FROM pg_logical_slot_get_binary_changes('" + slot +
		"', NULL, NULL, 'proto_version', '1', 'publication_names', 'p')")
	const header = 1 + 3*8
	var got []string
	for text := range strings.FieldsSeq(messages) {
		frame, err := hex.AppendDecode(append([]byte{'w'}, make([]byte, header-1)...), []byte(text))
		var m pgoutput.Message
		if err = errors.Join(err, m.Decode(frame)); err != nil {
			t.Fatal(err)
		}
		if m.Kind == pgoutput.Other {
			continue
		}
		if m.Kind != pgoutput.Relation {
			shown := rowchange.Change{Old: m.Old, New: m.New}
			got = append(got, fmt.Sprintf("%c%d:%.9q", m.Kind, len(m.Truncated), shown.Append(nil)[1:]))
		}
		for n := range frame {
			if m.Decode(frame[:n]) == nil {
				t.Errorf("%d of %d bytes of a message %c are accepted", n, len(frame), frame[header])
			}
		}
	}
	want := `B0:"" I0:"\x032\x04ok\xaaFxx" U0:"\x032\x00\x00\x00\x033\x04o" D0:"\x031\x00\x00\x00" T2:"" C0:""`
	if strings.Join(got, " ") != want {
		t.Errorf("got  %s\nwant %s", strings.Join(got, " "), want)
	}
}

func TestTheCommandForAResyncQuotesNames(t *testing.T) {
	const want = `tridentd resync FILE sales.orders '"it'\''s"'`
	if err := missed("a gap", []string{"sales.orders", `"it's"`}); !strings.Contains(err.Error(), want) {
		t.Errorf("%v lacks %s", err, want)
	}
}

// The stream says nothing of a table that takes the name of ours, and Sync must not wait for the next check to see it.
func TestSyncSeesATableSwappedByRenames(t *testing.T) {
	t.Parallel()
	for _, resync := range []bool{false, true} {
		f := newFixture(t, time.Hour)
		f.db.Resync = resync
		running := f.follow()
		f.sql("CREATE TABLE next (id int PRIMARY KEY); INSERT INTO next VALUES (7); " +
			"ALTER TABLE b RENAME TO old; ALTER TABLE next RENAME TO b")
		switch err := f.Sync(running); {
		case resync && err == nil:
			f.has("0L 0S1 1L 1S2 1L 1S7")
		case resync || batch.CodeOf(err) != batch.CodeChangesMissed:
			t.Errorf("with resync %t: %v", resync, err)
		}
	}
}

func TestSyncSeesOtherChangesOfDefinitions(t *testing.T) {
	t.Parallel()
	f := newFixture(t, time.Hour)
	f.db.Resync = true
	f.sql(`CREATE TYPE mood AS ENUM ('ok'); CREATE TYPE pair AS (m mood); DROP TABLE b;
		CREATE TABLE b (id pair PRIMARY KEY) PARTITION BY LIST (id); CREATE TABLE b1 (LIKE b); INSERT INTO b1 VALUES ('(ok)')`)
	running := f.follow()
	for _, c := range []struct{ change, want string }{
		{"ALTER TABLE a ALTER id TYPE int USING id + 1", "0L 0S2"},
		{"ALTER TABLE b ATTACH PARTITION b1 DEFAULT", "1L 1S(ok)"},
		{"ALTER TYPE mood RENAME VALUE 'ok' TO 'fine'", "1L 1S(fine)"},
		{"ALTER TYPE pair ADD ATTRIBUTE n int", "1L 1S(fine,)"},
		{"ALTER PUBLICATION " + f.Status().Subscription + " DROP TABLE a; DELETE FROM a", "0L"},
		{`ALTER SCHEMA public RENAME TO old; CREATE SCHEMA public;
			CREATE TABLE a (id int PRIMARY KEY); CREATE TABLE b (id int PRIMARY KEY)`, "0L 1L"},
	} {
		f.in.locked(func() { f.in.records = nil })
		f.sql(c.change)
		if err := f.Sync(running); err != nil {
			t.Fatalf("%s: %v", c.change, err)
		}
		f.has(c.want)
	}
}

func BenchmarkSync(b *testing.B) {
	f := newFixture(b, time.Hour)
	running := f.follow()
	for b.Loop() {
		if err := f.Sync(running); err != nil {
			b.Fatal(err)
		}
	}
}
