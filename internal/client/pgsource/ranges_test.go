//go:build realsql

package pgsource

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/client/receiver"
)

// listFilter is a receiver.RangeFilter for lists.
type listFilter struct {
	receiver.RangeFilter
	values []string
}

func (f listFilter) IncludesText(text []byte) (bool, error) {
	return slices.Contains(f.values, string(text)), nil
}

// partitioned returns a fixture whose table b has the rows 1 to 4 in partitions of their own, and 9 in the default one.
// The partition b5 is empty.
func partitioned(t *testing.T) *fixture {
	f := newFixture(t, 0)
	f.db.Resync = true
	f.tables[1].Types = map[string]receiver.Declared{"id": {Type: sqltype.Int4}}
	f.tables[1].NewRangeFilter = func(r *receiver.Range) (receiver.RangeFilter, error) { return listFilter{values: r.Values}, nil }
	f.sql("DROP TABLE b; CREATE TABLE b (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE TABLE rest PARTITION OF b DEFAULT")
	for id := range strings.FieldsSeq("1 2 3 4 5") {
		f.sql("CREATE TABLE b" + id + " PARTITION OF b FOR VALUES IN (" + id + ")")
	}
	f.sql("INSERT INTO b VALUES (1), (2), (3), (4), (9)")
	return f
}

// misses checks the values of the open ranges of b in a saved state.
func (f *fixture) misses(saved []byte, want ...string) {
	f.t.Helper()
	s, err := stateOf(receiver.Saved{State: saved})
	if err != nil {
		f.t.Fatal(err)
	}
	var got []string
	for _, g := range s.Tables["b"].Ranges {
		if g.isOpen() {
			got = append(got, strings.Join(slices.Sorted(slices.Values(g.Values)), " "))
		}
	}
	if !slices.Equal(got, want) {
		f.t.Errorf("the open ranges are %q, want %q", got, want)
	}
}

func TestACopyContinuesWithoutThePartitionsThatChange(t *testing.T) {
	t.Parallel()
	f := partitioned(t)
	f.onRecord(1, 4, `DROP TABLE b1; TRUNCATE b3; INSERT INTO b VALUES (3), (5);
		CREATE TABLE b6 (LIKE b); INSERT INTO b6 VALUES (6); ALTER TABLE b ATTACH PARTITION b6 FOR VALUES IN (6)`)
	f.follow()
	f.has("0L 0S1 1L 1S9 1S1 1S2 1S4 1S5")
	f.misses(f.in.Saved().State, "1 3 6")
}

func TestPartitionsThatChangeDoNotCancelAResync(t *testing.T) {
	t.Parallel()
	f := partitioned(t)
	ctx, end := context.WithCancelCause(f.follow())
	change := func(statements string, r receiver.Receiver) {
		t.Helper()
		f.sql(statements)
		if err := r.Sync(ctx); err != nil {
			t.Fatal(err)
		}
	}
	change("TRUNCATE b5", f)
	f.misses(f.in.Saved().State)
	change("TRUNCATE b1, b2; INSERT INTO b VALUES (1)", f)
	f.misses(f.in.Saved().State, "1 2")

	table, copied := f.tables[1], new(memoryInbox)
	table.Range = &receiver.Range{Column: "id", Values: []string{"1", "2"}}
	resync := f.Fork(f.in.Saved().State, []receiver.Table{table})
	var running sync.WaitGroup
	running.Go(func() { end(resync.Run(ctx, copied)) })
	defer resync.Close()
	defer running.Wait()
	defer end(nil)
	change("SELECT", resync)
	change("DROP TABLE b3", f)
	change("TRUNCATE b1, b2", f)
	f.misses(f.in.Saved().State, "1 2", "3")
	change("SELECT", resync)

	own := copied.Saved()
	joined, err := resync.Join(f.in.Saved().State, own.State, own.Position)
	if err != nil {
		t.Fatal(err)
	}
	f.misses(joined, "1 3")
}

func TestACopyOfTheDefaultPartitionOutlastsAnAttachment(t *testing.T) {
	t.Parallel()
	f := partitioned(t)
	f.sql("CREATE TABLE b6 (LIKE b); INSERT INTO b6 VALUES (6)")
	f.onRecord(1, 2, "ALTER TABLE b ATTACH PARTITION b6 FOR VALUES IN (6)")
	f.follow()
	f.has("0L 0S1 1L 1S9 1S1 1S2 1S3 1S4")
	f.misses(f.in.Saved().State, "6")
}
