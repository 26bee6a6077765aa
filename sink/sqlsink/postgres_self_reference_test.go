//go:build realsql

package sqlsink

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// staff returns a claimed sink for a table that refers to itself. The statements extend the table.
func staff(t *testing.T, statements string) (place, *Sink) {
	p := server(t)
	p.exec(t, `CREATE TABLE t (id integer PRIMARY KEY, boss integer REFERENCES t, name text CHECK (name <> 'bad'));
CREATE INDEX ON t (boss);`+statements)
	s := p.sink(t, "t", []string{"id"}, "id", "boss", "name")
	_, err := s.Claim(t.Context(), 1)
	must(t, err)
	return p, s
}

// ring returns rows that form one cycle.
func ring(rows int, name string) []string {
	values := make([]string, rows)
	for i := range values {
		values[i] = fmt.Sprintf(`{"id":%d,"boss":%d,"name":%q}`, i, (i+1)%rows, name)
	}
	return values
}

func TestACycleLargerThanAPieceIsWritten(t *testing.T) {
	t.Parallel()
	const rows = 2 * firstPieceRows
	p, s := staff(t, "")
	deliver(t, s, output(1, ring(rows, strings.Repeat("x", 2*chunkBytes/rows))...))
	if got := p.rows(t, "SELECT count(*) FROM t"); got != fmt.Sprint(rows) {
		t.Errorf("the table has %s of %d rows", got, rows)
	}
}

func TestACycleGetsTimeForAllItsRows(t *testing.T) {
	t.Parallel()
	const rows = 20_000
	p, s := staff(t, slowFunction(200*time.Microsecond)+
		"CREATE TRIGGER slow BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION slow()")
	s.cfg.Timeout = 3 * time.Second
	deliver(t, s, output(1, ring(rows, "")...))
	if got := p.rows(t, "SELECT count(*) FROM t"); got != fmt.Sprint(rows) {
		t.Errorf("the table has %s of %d rows", got, rows)
	}
}

func TestARowOfACycleIsReplacedInOneBatch(t *testing.T) {
	t.Parallel()
	p, s := staff(t, "CREATE UNIQUE INDEX ON t (name)")
	deliver(t, s, output(1, `{"id":1,"boss":2,"name":"a"}`, `{"id":2,"boss":1,"name":"b"}`))
	deliver(t, s, output(2, `{"id":1,"boss":3,"name":"a"}`, `{"id":3,"boss":1,"name":"b"}`, `delete {"id":2}`))
	if got := p.rows(t, "SELECT string_agg(id || name || boss, ' ' ORDER BY id) FROM t"); got != "1a3 3b1" {
		t.Errorf("the table has %s", got)
	}
}

func TestABadRowDoesNotTakeACycleWithIt(t *testing.T) {
	t.Parallel()
	_, s := staff(t, "")
	values := ring(2*firstPieceRows, "")
	values = append(values[:10:10], append([]string{`{"id":-1,"name":"bad"}`}, values[10:]...)...)
	refused, err := s.Screen(t.Context(), output(1, values...), len(values))
	if err != nil || len(refused) != 1 || refused[0].Index != 10 {
		t.Errorf("got %v, %v, want only the bad row to be refused", refused, err)
	}
}

func TestABadReferenceDoesNotTakeACycleWithIt(t *testing.T) {
	t.Parallel()
	const desks = "CREATE TABLE desks (name text PRIMARY KEY); ALTER TABLE t ADD FOREIGN KEY (name) REFERENCES desks;"
	for name, c := range map[string]struct {
		statements string
		bad        []string
	}{
		"to the table":     {"", []string{`{"id":-1,"boss":-2}`, `{"id":-2,"boss":-3}`}},
		"to another table": {desks, []string{`{"id":-1,"name":"none"}`}},
		"a second index":   {"CREATE UNIQUE INDEX ON t (name)", []string{`{"id":-1,"boss":-2}`}},
		"to a deleted row": {"INSERT INTO t VALUES (-1, NULL), (-2, -1)", []string{`delete {"id":-1}`}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const rows = 200
			// The sequence counts the rows of all statements, also of those that fail.
			p, s := staff(t, `CREATE SEQUENCE tried; CREATE FUNCTION tried() RETURNS trigger LANGUAGE plpgsql AS
				$$BEGIN PERFORM nextval('tried'); RETURN NEW; END$$;
				CREATE TRIGGER tried BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION tried();`+c.statements)
			values := slices.Clone(c.bad)
			for i := range rows {
				values = append(values, fmt.Sprintf(`{"id":%d,"boss":%d}`, i, (i+1)%rows))
			}
			refused, err := s.Screen(t.Context(), output(1, values...), len(values))
			if err != nil || len(refused) != len(c.bad) || refused[len(refused)-1].Index != len(c.bad)-1 {
				t.Fatalf("%d rows are refused (%v), want only the first %d", len(refused), err, len(c.bad))
			}
			if p.rows(t, fmt.Sprintf("SELECT (last_value < %d)::text FROM tried", 10*rows)) != "true" {
				t.Error("the rows of the cycle were tried one by one")
			}
		})
	}
}

func TestATableThatCannotBeReadDoesNotEndTheSearch(t *testing.T) {
	t.Parallel()
	_, s := staff(t, "CREATE TABLE desks (name text PRIMARY KEY); ALTER TABLE t ADD FOREIGN KEY (name) REFERENCES desks;")
	search := &search{Sink: s}
	must(t, s.in(t.Context(), func(tx *transaction) error {
		search.tx = tx
		must(t, tx.exec(t.Context(), "SAVEPOINT "+beforePiece))
		unreadable := outgoingKey{Parent: "missing", From: []string{"name"}, To: []string{"name"}}
		if _, err := search.references(t.Context(), unreadable, nil); err != nil {
			return err
		}
		return tx.exec(t.Context(), "SELECT 1")
	}))
}
