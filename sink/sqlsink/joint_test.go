package sqlsink

import (
	"testing"

	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/sink"
)

// upserter returns a sink with the key id and further columns, together with its first batch.
func (p place) upserter(t *testing.T, table string, columns []string, records ...string) sinkport.Member {
	s := p.sink(t, table, []string{"id"}, append([]string{"id"}, columns...)...)
	s.cfg.Upsert = true
	return sinkport.Member{Sink: s, Out: output(1, records...)}
}

// writeJointly names the sinks a, b and so on, and commits their batch. No row may be refused.
func writeJointly(t *testing.T, members ...sinkport.Member) error {
	t.Helper()
	var all []sink.Sink
	for _, m := range members {
		all = append(all, m.Sink)
	}
	for i := range all {
		s := all[i].(*Sink)
		s.cfg.Sink = string(rune('a' + i))
		s.CommitsBetween(all[:i], all[i+1:])
		_, err := s.Claim(t.Context(), 1)
		must(t, err)
	}
	screened, err := abilities{}.ScreenJointly(t.Context(), members, 1)
	if err != nil {
		return err
	}
	if len(screened.Refused) > 0 {
		t.Fatalf("refused: %v", screened.Refused)
	}
	return screened.Prepared.Commit(t.Context())
}

func (p place) expectRows(t *testing.T, query, want string) {
	t.Helper()
	if got := p.rows(t, query); got != want {
		t.Errorf("%s: %q, want %q", query, got, want)
	}
}

// Parent 1 moves, and parent 2 is replaced by 4, which gets its child. The check allows a move only as one update.
func movesKeepDescendants(t *testing.T, p place) {
	p.exec(t, `CREATE TABLE p (id integer PRIMARY KEY, st text, due text DEFAULT 'none', CHECK ((st = 'open') = (due = 'soon')));
CREATE TABLE ch (id integer PRIMARY KEY, p integer REFERENCES p ON DELETE CASCADE);
CREATE TABLE g (ch integer REFERENCES ch ON DELETE CASCADE);
INSERT INTO p VALUES (1, 'open', 'soon'), (2, 'open', 'soon'), (3, 'done', 'own');
INSERT INTO ch VALUES (10, 1), (20, 2); INSERT INTO g VALUES (10), (20)`)
	if p.path != "" { // only triggers cascade in a sink's connection to SQLite
		p.exec(t, `CREATE TRIGGER of_p AFTER DELETE ON p BEGIN DELETE FROM ch WHERE p = OLD.id; END;
CREATE TRIGGER of_ch AFTER DELETE ON ch BEGIN DELETE FROM g WHERE ch = OLD.id; END`)
	}
	p.exec(t, "INSERT INTO ch VALUES (21, 2); INSERT INTO g VALUES (21)") // these must go with their parent
	must(t, writeJointly(t,
		p.upserter(t, "ch", []string{"p"}, `{"id":20,"p":4}`),
		p.upserter(t, "p", []string{"st", "due"}, `delete {"id":1}`, `delete {"id":2}`),
		p.upserter(t, "p", []string{"st"}, `{"id":1,"st":"done"}`, `{"id":3,"st":"paid"}`, `{"id":4,"st":"done"}`)))
	p.expectRows(t, "SELECT id || ':' || st || ':' || due FROM p ORDER BY 1", "1:done:none 3:paid:own 4:done:none")
	p.expectRows(t, "SELECT id || ':' || p FROM ch JOIN g ON g.ch = id ORDER BY 1", "10:1 20:4")
	p.expectRows(t, "SELECT ch FROM g ORDER BY 1", "10 20")
}

func TestMovesKeepDescendantsSQLite(t *testing.T) { movesKeepDescendants(t, sqliteFile(t)) }

// reuseValue writes a new parent with the value that an unchanged child refers to.
func reuseValue(t *testing.T, p place) error {
	p.exec(t, `CREATE TABLE p (id integer PRIMARY KEY, n text UNIQUE);
CREATE TABLE ch (id integer PRIMARY KEY, n text REFERENCES p (n) ON DELETE CASCADE);
INSERT INTO p VALUES (1, 'x'); INSERT INTO ch VALUES (10, 'x')`)
	return writeJointly(t,
		p.upserter(t, "p", []string{"n"}, `delete {"id":1}`, `{"id":2,"n":"x"}`),
		p.upserter(t, "ch", []string{"n"}, `{"id":11,"n":"x"}`))
}

func TestForeignKeysDoNotCascadeInSQLite(t *testing.T) {
	p := sqliteFile(t)
	must(t, reuseValue(t, p))
	p.expectRows(t, "SELECT p.id || ':' || ch.id FROM p JOIN ch USING (n) ORDER BY 1", "2:10 2:11")
}

func halfDeliveredMoveResets(t *testing.T, p place) {
	p.exec(t, `CREATE TABLE p (id integer PRIMARY KEY, st text, due text DEFAULT 'none');
INSERT INTO p VALUES (1, 'done', 'soon'), (2, 'edited', 'own')`)
	taker := p.upserter(t, "p", []string{"st"}, `{"id":1,"st":"done"}`, `{"id":2,"st":"done"}`)
	taker.Delivered = true
	must(t, writeJointly(t, p.upserter(t, "p", []string{"st", "due"}, `delete {"id":1}`), taker))
	p.expectRows(t, "SELECT id || ':' || st || ':' || due FROM p ORDER BY 1", "1:done:none 2:edited:own")
}

func TestHalfDeliveredMoveResetsSQLite(t *testing.T) { halfDeliveredMoveResets(t, sqliteFile(t)) }
