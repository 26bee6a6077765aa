//go:build realsql

package sqlsink

import (
	"testing"

	"github.com/tridentd/tridentd/batch"
)

func TestAMirrorFollowsARenamedLabel(t *testing.T) {
	t.Parallel()
	p := server(t)
	p.exec(t, `CREATE TYPE mood AS ENUM ('glad'); CREATE DOMAIN feeling AS mood;
CREATE TABLE t (k mood, id int, v feeling, note text, PRIMARY KEY (k, id))`)
	start := func() *Sink {
		s := p.opened(t, func(c *Config) {
			c.Upsert = true
			c.Columns = []string{"k", "id", "v"}
			c.Key = []string{"k", "id"}
		})
		_, err := s.Claim(t.Context(), 1)
		must(t, err)
		return s
	}
	const rows = "SELECT concat_ws(':', k, id, v, note) FROM t ORDER BY id"
	s := start()
	p.exec(t, "ALTER TYPE mood ADD VALUE 'sad'")
	deliver(t, s, output(1, `{"k":"sad","id":1}`, `{"k":"sad","id":2}`, `{"k":"sad","id":3}`))
	p.exec(t, `UPDATE t SET note = 'own'; ALTER TYPE mood RENAME VALUE 'sad' TO 'lo"w'`)

	t.Log("the stream still has the old name")
	deliver(t, s, output(2, `delete {"k":"sad","id":3}`, `{"k":"glad","id":4,"v":"sad"}`, `{"k":"sad","id":1,"v":"glad"}`))
	p.expect(t, rows, `lo"w:1:glad:own lo"w:2:own glad:4:lo"w`)

	t.Log("after a restart it changes the name, and one of the rows has gone meanwhile")
	s = start()
	deliver(t, s, output(3, `{"k":"lo\"w","id":1}`, `delete {"k":"sad","id":1}`, `delete {"k":"sad","id":2}`))
	p.expect(t, rows, `lo"w:1:own glad:4:lo"w`)

	t.Log("rows of another table change the name in a later batch")
	deliver(t, s, output(4, `delete {"k":"sad","id":1}`, `{"k":"lo\"w","id":1,"v":"glad"}`))

	t.Log("otherwise the old name is now refused, because the stream may have a row with the new one")
	const invalid = "column k: invalid input value"
	expectRefusals(t, s, offer{`delete {"k":"sad","id":1}`, invalid}, offer{`{"k":"sad","id":5}`, invalid})
	p.expect(t, rows, `lo"w:1:glad:own glad:4:lo"w`)
}

// The table has a row, but no batch has recorded its label.
const filledMoods = `CREATE TYPE mood AS ENUM ('sad', 'glad'); CREATE TABLE t (k mood PRIMARY KEY, v bigint);
INSERT INTO t VALUES ('sad', 1);`

const renameSad = "ALTER TYPE mood RENAME VALUE 'sad' TO 'low';"

func TestALabelIsRenamedBeforeTheFirstBatch(t *testing.T) {
	t.Parallel()
	p := server(t)
	p.exec(t, filledMoods)
	s := p.mirror(t)
	p.exec(t, renameSad)
	deliver(t, s, output(1, "delete sad"))
	p.expect(t, "SELECT count(*) FROM t", "0")
}

func TestADeletionWithAnUnknownLabelIsRefused(t *testing.T) {
	t.Parallel()
	p := server(t)
	p.exec(t, filledMoods+renameSad)
	s := p.mirror(t)
	out := output(1, "delete sad")
	if err := s.Prepare(t.Context(), out); batch.CodeOf(err) != batch.CodeBadRecord {
		t.Fatalf("got %v, want a bad record", err)
	}
	p.exec(t, "ALTER TYPE mood ADD VALUE 'sad'")
	p.exec(t, "UPDATE t SET k = 'sad' WHERE k = 'low'")
	deliver(t, s, out)
	p.expect(t, "SELECT count(*) FROM t", "0")
}

func TestAnotherLabelTakesTheOldName(t *testing.T) {
	t.Parallel()
	for _, reuse := range []string{
		"ALTER TYPE mood ADD VALUE 'sad'",
		"ALTER TYPE mood RENAME VALUE 'glad' TO 'sad'; ALTER TYPE mood RENAME VALUE 'low' TO 'glad'",
	} {
		p := server(t)
		p.exec(t, filledMoods)
		s := p.mirror(t)
		deliver(t, s, output(1, `{"k":"sad","v":2}`))
		p.exec(t, renameSad+reuse)
		out := output(2, "delete sad")
		err := s.Prepare(t.Context(), out)
		if batch.CodeOf(err) != batch.CodeConfiguration {
			t.Fatalf("%s: got %v, want an error about the name", reuse, err)
		}
		p.exec(t, statementsIn(t, batch.RemedyOf(err)))
		deliver(t, p.mirror(t), out)
		p.expect(t, "SELECT count(*) FROM t", "0")
	}
}

// A parent's deletions come after its writes, and would cascade.
func TestARenamedLabelKeepsTheChildrenOfItsRow(t *testing.T) {
	t.Parallel()
	p := server(t)
	p.exec(t, `CREATE TYPE mood AS ENUM ('sad'); CREATE TABLE p (id mood PRIMARY KEY);
CREATE TABLE ch (id int PRIMARY KEY, p mood REFERENCES p ON DELETE CASCADE, note text)`)
	must(t, writeJointly(t, p.upserter(t, "p", nil, `{"id":"sad"}`), p.upserter(t, "ch", []string{"p"}, `{"id":1,"p":"sad"}`)))
	p.exec(t, "UPDATE ch SET note = 'own'; ALTER TYPE mood RENAME VALUE 'sad' TO 'low'")
	must(t, writeJointly(t,
		p.upserter(t, "p", nil, "delete sad", `{"id":"low"}`), p.upserter(t, "ch", []string{"p"}, `{"id":1,"p":"low"}`)))
	p.expect(t, "SELECT p || note FROM ch", "lowown")
}
