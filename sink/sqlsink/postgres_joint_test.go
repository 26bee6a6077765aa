//go:build realsql

package sqlsink

import (
	"errors"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink"
)

func TestMovesKeepDescendantsPostgres(t *testing.T) { movesKeepDescendants(t, server(t)) }

func TestReusedValueStopsPostgres(t *testing.T) {
	p := server(t)
	expectStop(t, "would cascade to the rows of table ch", reuseValue(t, p))
	p.expectRows(t, "SELECT id FROM ch", "10")
}

func TestHalfDeliveredMoveResetsPostgres(t *testing.T) { halfDeliveredMoveResets(t, server(t)) }

const threeGenerations = `CREATE TABLE p (id int PRIMARY KEY, n text UNIQUE, note text);
CREATE TABLE ch (id int PRIMARY KEY, p int REFERENCES p ON DELETE CASCADE);
CREATE TABLE g (ch int REFERENCES ch ON DELETE CASCADE);
INSERT INTO p VALUES (1, 'x', 'old'); INSERT INTO ch VALUES (10, 1); INSERT INTO g VALUES (10)`

func TestAChildLeavesItsParentBeforeTheCascade(t *testing.T) {
	p := server(t)
	p.exec(t, threeGenerations)
	replaceParent := func() error {
		return writeJointly(t, p.upserter(t, "p", []string{"n"}, `delete {"id":1}`, `{"id":2,"n":"x"}`),
			p.upserter(t, "ch", []string{"p"}, `{"id":10,"p":2}`))
	}
	const remedy = `ALTER TABLE "public"."ch" ALTER CONSTRAINT "ch_p_fkey" DEFERRABLE INITIALLY DEFERRED`
	expectStop(t, remedy, replaceParent())
	p.exec(t, remedy)
	must(t, replaceParent())
	p.expectRows(t, "SELECT p FROM ch JOIN g ON g.ch = id", "2")
}

func TestAMovedRowTakesTheValueOfAnUpdatedOne(t *testing.T) {
	p := server(t)
	p.exec(t, threeGenerations+"; INSERT INTO p VALUES (2, 'y')")
	must(t, writeJointly(t, p.upserter(t, "p", []string{"n", "note"}, `delete {"id":1}`),
		p.upserter(t, "p", []string{"n"}, `{"id":1,"n":"y"}`, `{"id":2,"n":"z"}`)))
	p.expectRows(t, "SELECT p::text FROM p ORDER BY 1", "(1,y,) (2,z,)")
	p.expectRows(t, "SELECT ch FROM g", "10")
}

func TestAnUnrecognizedMoveStops(t *testing.T) {
	p := server(t)
	p.exec(t, threeGenerations)
	giver := p.upserter(t, "p", nil, `delete {"id":7}`, `delete {"id":1}`)
	expectStop(t, "that sink b writes in the same batch", writeJointly(t, giver, p.upserter(t, "p", nil, `{"id":" 1"}`)))

	part := giver.Out.Parts[0]
	giver.Out.Parts = nil
	giver.Out.Stream = sink.NewStream(func(yield func(sink.Part) bool) error {
		yield(part)
		return nil
	})
	giver.Out.Stream.Room = 1
	expectStop(t, "do not fit in memory", writeJointly(t, giver, p.upserter(t, "p", nil, `{"id":1}`)))
	p.expectRows(t, "SELECT ch FROM g", "10")

	must(t, writeJointly(t, giver, p.upserter(t, "p", nil, `{"id":2}`))) // nothing moves
	p.expectRows(t, "SELECT id FROM p", "2")
}

// Row 2 leaves its parent in the batch that deletes the parent. Its own child must stay.
func TestATreeKeepsItsDescendants(t *testing.T) {
	p := server(t)
	p.exec(t, `CREATE TABLE tree (id integer PRIMARY KEY, up integer REFERENCES tree ON DELETE CASCADE, n text UNIQUE);
INSERT INTO tree VALUES (1, NULL, 'root'), (2, 1, 'a'), (3, 2, 'b')`)
	replaceRoot := func(name string) error {
		m := p.upserter(t, "tree", []string{"up", "n"}, `delete {"id":1}`, `{"id":4,"n":"`+name+`"}`, `{"id":2,"up":4,"n":"a"}`)
		err := writeJointly(t, m)
		if (abilities{m.Sink.(*Sink)}).Connection() == "" {
			t.Error("the runtime would not write this sink jointly")
		}
		return err
	}
	expectStop(t, "would remove a row of table tree", replaceRoot("root"))
	must(t, replaceRoot("new"))
	p.expectRows(t, "SELECT id FROM tree ORDER BY 1", "2 3 4")
}

func expectStop(t *testing.T, text string, err error) {
	t.Helper()
	e, ok := errors.AsType[*batch.Error](err)
	if !ok || e.Kind != batch.Permanent || !strings.Contains(e.Error()+e.Remedy, text) {
		t.Fatalf("error %v, want a permanent one with %q", err, text)
	}
}

func TestAddedKeyReservesItsTablePostgres(t *testing.T) {
	addedKeyReservesItsTable(t, server(t), "public.a")
}

func TestAddedKeysNeedTheirOwnTablesPostgres(t *testing.T) {
	addedKeysNeedTheirOwnTables(t, server(t), "public.a")
}
