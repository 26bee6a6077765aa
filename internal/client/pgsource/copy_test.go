//go:build realsql

package pgsource

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// onRecord runs statements while the copy is stuck at the nth record of a table.
func (f *fixture) onRecord(table, n int, statements string) {
	f.in.onAppend = func(of int) error {
		if of != table {
			return nil
		}
		n--
		if n != 0 {
			return nil
		}
		return f.admin.exec(f.t.Context(), statements, "SET LOCAL lock_timeout = '1min'; "+statements)
	}
}

// A table that is emptied or rewritten between the snapshot and its turn would look empty.
func TestChangeBetweenSnapshotAndLock(t *testing.T) {
	t.Parallel()
	for change, want := range map[string]string{
		"UPDATE b SET id = 3":                    "1S2 1R23",
		"LOCK a NOWAIT; ALTER TABLE b ADD n int": "1S2",
		"TRUNCATE b; INSERT INTO b VALUES (4)":   "1L 1S4",
		"ALTER TABLE b ALTER id TYPE bigint":     "1L 1S2",
		"ALTER TABLE b RENAME id TO old; ALTER TABLE b ADD id int DEFAULT 5 UNIQUE, REPLICA IDENTITY FULL": "1L 1S5",
	} {
		f := newFixture(t, 0)
		f.onRecord(1, 1, change)
		f.follow()
		f.has("0L 0S1 1L " + want)
	}
}

func TestATableIsSwappedBetweenSnapshotAndLock(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 0)
	f.onRecord(1, 1, "ALTER TABLE b RENAME TO c; CREATE TABLE b (id int PRIMARY KEY); INSERT INTO b VALUES (7)")
	if err := f.Run(t.Context(), f.in); !errors.Is(err, errChangedSinceSnapshot) {
		t.Fatal(err)
	}
	f.follow()
	f.has("0L 0S1 1L 1S7")
}

// The DDL runs while the copy reads nothing, so it can finish only if the copy gives way.
func TestACopyGivesWayAndContinues(t *testing.T) {
	t.Parallel()
	const rows = 20_000
	f := newFixture(t, 0)
	f.sql(fmt.Sprintf("INSERT INTO a SELECT generate_series(2, %d)", rows))
	f.onRecord(0, 100, "ALTER TABLE a ADD n int; DELETE FROM a WHERE id = 1")
	f.follow()
	var want strings.Builder
	for id := range rows {
		fmt.Fprintf(&want, "0S%d ", id+1)
	}
	f.has("0L " + want.String() + "1L 1S2 0D1")
}

// The connection of a machine that has vanished stays open. The test has a server of its own, because its open
// transaction blocks all slots.
func TestAbandonedSlotsAreReleased(t *testing.T) {
	t.Parallel()
	f := fixtureOn(t, testenv.OwnPostgres(t, testenv.Set("wal_level", "logical")), 0)
	open := func() *session {
		s := &session{Receiver: f.Receiver, in: f.in, state: state{Slot: "shop"}}
		t.Cleanup(s.close)
		if _, err := s.connect(t.Context()); err != nil {
			t.Fatal(err)
		}
		return s
	}
	if err := open().control.exec(t.Context(), "write", "BEGIN; INSERT INTO public.a VALUES (9)"); err != nil {
		t.Fatal(err)
	}
	slots := func(want string) {
		f.until(func() bool { return f.sql("SELECT count(*) FROM pg_replication_slots") == want })
	}
	create := func(c *conn, name string) {
		c.Frontend().SendQuery(&pgproto3.Query{String: "CREATE_REPLICATION_SLOT " + name + " TEMPORARY LOGICAL pgoutput"})
		if err := c.Frontend().Flush(); err != nil {
			t.Fatal(err)
		}
	}
	create(open().stream, temporaryName("shop"))
	create(open().stream, "shop_vanished")
	slots("2")
	fenced := open()
	fenced.in = fencedInbox{f.in}
	if err := fenced.takeSlots(t.Context(), nil); err == nil || f.sql("SELECT count(*) FROM pg_replication_slots") != "2" {
		t.Errorf("a fenced leader has taken a slot: %v", err)
	}
	if err := open().takeSlots(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	slots("1")
	if left := f.sql("SELECT slot_name FROM pg_replication_slots"); left == "shop_vanished" {
		t.Error("the slot of this process was released, and not that of the earlier one")
	}
}

// fencedInbox is that of a leader which has a successor.
type fencedInbox struct{ *memoryInbox }

func (fencedInbox) Save(context.Context, []byte) error { return errors.New("the lock is lost") }

func TestARestartedCopyFreesItsRowsAndSaysWhy(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 0)
	f.sql(`DROP TABLE b; CREATE TABLE b (id int PRIMARY KEY) PARTITION BY LIST (id);
		CREATE TABLE b1 PARTITION OF b FOR VALUES IN (1); CREATE TABLE b2 PARTITION OF b DEFAULT; INSERT INTO b VALUES (1), (2)`)
	for range 2 {
		f.onRecord(1, 2, "TRUNCATE b2")
		if err := f.Run(t.Context(), f.in); err == nil || !strings.Contains(err.Error(), "table b or one of its partitions") {
			t.Fatal(err)
		}
	}
	f.follow()
	f.has("0L 0S1 1L 1S1")
}

// From the second interruption on, the copy continues at the position of its last row.
func TestACopyGivesWayRepeatedly(t *testing.T) {
	t.Parallel()
	const rows = 5000
	f := newFixture(t, 0)
	f.sql(fmt.Sprintf("INSERT INTO a SELECT generate_series(2, %d)", rows))
	f.in.onAppend = func(table int) error {
		if table == 0 && len(f.in.open)%1000 == 1 {
			f.sql("BEGIN; LOCK a; COMMIT")
		}
		return nil
	}
	f.follow()
	var want strings.Builder
	for id := range rows {
		fmt.Fprintf(&want, "0S%d ", id+1)
	}
	f.has("0L " + want.String() + "1L 1S2")
}
