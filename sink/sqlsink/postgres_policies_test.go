//go:build realsql

package sqlsink

import (
	"net/url"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/sink"
)

// newWriter creates a user who may write the existing tables and create others.
func (p place) newWriter(t *testing.T) (name string, as place) {
	t.Helper()
	name = strings.ReplaceAll(testenv.Unique("writer"), "-", "_")
	admin := p.db(t)
	p.exec(t, "CREATE ROLE "+name+" LOGIN PASSWORD 'hidden'")
	t.Cleanup(func() {
		_, err := admin.Exec("DROP OWNED BY " + name + " CASCADE; DROP ROLE " + name)
		must(t, err)
	})
	p.exec(t, "GRANT ALL ON ALL TABLES IN SCHEMA public TO "+name+"; GRANT CREATE ON SCHEMA public TO "+name)
	u, err := url.Parse(p.url)
	must(t, err)
	u.User = url.UserPassword(name, "hidden")
	return name, place{url: u.String()}
}

const (
	secure       = "ALTER TABLE t ENABLE ROW LEVEL SECURITY;"
	allButDelete = `CREATE POLICY s ON t FOR SELECT USING (true); CREATE POLICY i ON t FOR INSERT WITH CHECK (true);
CREATE POLICY u ON t FOR UPDATE USING (true);`
)

// deniedByPolicy checks the error of a sink, claims it again, and returns the remedy.
func deniedByPolicy(t *testing.T, s *Sink, err error) string {
	t.Helper()
	if batch.CodeOf(err) != batch.CodeUnauthorized || !strings.Contains(err.Error(), "row-level security") {
		t.Fatalf("got %v, want a denial by row-level security", err)
	}
	_, errClaim := s.Claim(t.Context(), 1)
	must(t, errClaim)
	return batch.RemedyOf(err)
}

func TestPoliciesCannotSwallowDeletions(t *testing.T) {
	t.Parallel()
	p := server(t)
	p.exec(t, "CREATE TABLE t (k text PRIMARY KEY, v bigint)")
	_, user := p.newWriter(t)
	s := user.mirror(t)
	deliver(t, s, output(1, `{"k":"a","v":1}`, `{"k":"b","v":2}`, `{"k":"c","v":3}`))

	t.Log("without any policy, the user does not even see the row")
	p.exec(t, secure)
	out := output(2, "delete a", "delete absent")
	deniedByPolicy(t, s, s.Prepare(t.Context(), out))

	t.Log("the only policy for DELETE is another user's")
	p.exec(t, allButDelete+"CREATE POLICY other ON t FOR DELETE TO CURRENT_USER USING (true)")
	deniedByPolicy(t, s, s.Prepare(t.Context(), out))
	p.exec(t, statementsIn(t, remedies(t, s.cfg)))
	deliver(t, s, out)
	p.expect(t, "SELECT k FROM t ORDER BY k", "b c")
	if rest := remedies(t, s.cfg); rest != "" {
		t.Errorf("doctor still advises: %s", rest)
	}

	t.Log("a policy allows only some rows")
	p.exec(t, "CREATE POLICY few ON t AS RESTRICTIVE FOR DELETE USING (v > 2)")
	deniedByPolicy(t, s, s.Prepare(t.Context(), output(3, "delete b", "delete c")))
	deliver(t, s, output(3, "delete c"))

	t.Log("a trigger may keep a row")
	p.exec(t, `DROP POLICY few ON t;
CREATE FUNCTION soft() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN UPDATE t SET v = 0 WHERE k = OLD.k; RETURN NULL; END';
CREATE TRIGGER soft BEFORE DELETE ON t FOR EACH ROW EXECUTE FUNCTION soft()`)
	deliver(t, s, output(4, "delete b"))
	p.expect(t, "SELECT k || v FROM t", "b0")

	t.Log("but it does not fire for a row that a policy excludes")
	p.exec(t, "UPDATE t SET v = 1; CREATE POLICY few ON t AS RESTRICTIVE FOR DELETE USING (EXISTS (SELECT WHERE t.v > 2))")
	deniedByPolicy(t, s, s.Prepare(t.Context(), output(5, "delete b")))
}

func TestPoliciesCannotHideARowFromItsDeletion(t *testing.T) {
	t.Parallel()
	p := server(t)
	p.exec(t, "CREATE TABLE t (k text PRIMARY KEY, v bigint UNIQUE, archived bool DEFAULT false);"+secure+
		"CREATE POLICY recent ON t USING (NOT archived); CREATE POLICY d ON t FOR DELETE USING (true)")
	_, user := p.newWriter(t)
	s := user.mirror(t)
	deliver(t, s, output(1, `{"k":"a","v":1}`, `{"k":"b","v":2}`))
	deliver(t, s, output(2, "delete a"))

	t.Log("duplicates remain bad records")
	if causes := screen(t, s, `{"k":"c","v":2}`, `{"k":"d","v":2}`); causes[0] == "" || causes[1] == "" {
		t.Errorf("refusals: %v", causes)
	}

	p.exec(t, "UPDATE t SET archived = true")
	out := output(4, "delete b")
	deniedByPolicy(t, s, s.Prepare(t.Context(), out))
	p.exec(t, "CREATE POLICY s ON t FOR SELECT USING (true)")
	deliver(t, s, out)
	p.expect(t, "SELECT count(*) FROM t", "0")
}

func TestAnAbsentRowIsDeletedUnderAPartialPolicy(t *testing.T) {
	t.Parallel()
	for _, constraint := range []string{"NOT NULL", "UNIQUE"} {
		p := server(t)
		p.exec(t, "CREATE TABLE t (k text PRIMARY KEY, v bigint "+constraint+"); INSERT INTO t VALUES ('hidden', 0);"+secure+
			"CREATE POLICY few ON t USING (v > 0)")
		_, user := p.newWriter(t)
		s := user.mirror(t)
		deliver(t, s, output(1, "delete absent", `{"k":"a","v":1}`))
		deliver(t, s, output(2, "delete absent", "delete other"))
		deniedByPolicy(t, s, s.Prepare(t.Context(), output(3, "delete absent", "delete hidden")))
		p.expect(t, "SELECT string_agg(k, ',' ORDER BY k) FROM t", "a,hidden")
	}
}

func TestPoliciesCannotSwallowTheDeletionsOfARefill(t *testing.T) {
	t.Parallel()
	p := server(t)
	p.exec(t, "CREATE TABLE t (k text PRIMARY KEY, v bigint); INSERT INTO t VALUES ('old', 1);"+secure+allButDelete)
	_, user := p.newWriter(t)
	s := user.opened(t, asState)
	_, err := s.Claim(t.Context(), 1)
	must(t, err)
	empty := sink.Refill{Progress: s.progress, Keep: sink.NoTimestamp, Rows: func(func(*sink.Record, error) bool) {}}
	p.exec(t, statementsIn(t, deniedByPolicy(t, s, s.Refill(t.Context(), empty))))
	must(t, s.Refill(t.Context(), empty))
	p.expect(t, "SELECT count(*) FROM t", "0")
}

func TestARefillAndARekeyStopIfRowsCanBeHidden(t *testing.T) {
	t.Parallel()
	for _, ignores := range []bool{false, true} {
		p := server(t)
		p.exec(t, "CREATE TABLE t (k timestamp PRIMARY KEY, v bigint); INSERT INTO t VALUES ('2026-01-01 01:00', 0);"+secure+
			"CREATE POLICY few ON t USING (v > 0); CREATE POLICY d ON t FOR DELETE USING (true)")
		_, user := p.newWriter(t)
		s := user.mirror(t)
		refill := func() error {
			return s.Refill(t.Context(), sink.Refill{Progress: s.progress, Keep: sink.NoTimestamp, Rows: func(func(*sink.Record, error) bool) {}})
		}
		if remedy := deniedByPolicy(t, s, refill()); !strings.Contains(remedy, "ignore_hidden_rows") {
			t.Errorf("the remedy is: %s", remedy)
		}
		abilities{s}.Rekey(sinkport.Form{Zone: "Europe/Paris", Types: map[string]sinkport.Type{"k": {Postgres: "timestamptz"}}}, 1)
		out := output(1, `{"k":"2026-01-01T00:00:00Z","v":1}`)
		deniedByPolicy(t, s, s.Prepare(t.Context(), out))

		left := "0"
		if ignores {
			s.cfg.IgnoreHiddenRows = true
			left = "1"
		} else {
			p.exec(t, "CREATE POLICY s ON t FOR SELECT USING (true)")
		}
		deliver(t, s, out)
		p.expect(t, "SELECT count(*) FROM t WHERE v = 0", left)
		must(t, refill())
		p.expect(t, "SELECT count(*) FROM t", left)
	}
}

func TestClaimEndsAnEarlierRunUnderAnotherRole(t *testing.T) {
	t.Parallel()
	p := server(t)
	p.exec(t, "CREATE TABLE t (k text PRIMARY KEY, v bigint)")
	owner, _ := p.newWriter(t)
	login, user := p.newWriter(t)
	p.exec(t, "GRANT "+owner+" TO "+login+"; ALTER ROLE "+login+" SET role = "+owner)
	must(t, user.mirror(t).Prepare(t.Context(), output(1, `{"k":"a","v":1}`)))
	deliver(t, user.mirror(t), output(1, `{"k":"a","v":2}`))
	p.expect(t, "SELECT v FROM t", "2")
}

func TestAnInterruptedTrialIsNotBlamedOnPolicies(t *testing.T) {
	t.Parallel()
	p := server(t)
	p.exec(t, "CREATE TABLE t (k text PRIMARY KEY, v bigint);"+secure+`CREATE POLICY few ON t USING (v > 0);
CREATE FUNCTION busy() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE lock_not_available; END'`)
	_, user := p.newWriter(t)
	s := user.mirror(t)
	deliver(t, s, output(1, `{"k":"a","v":1}`))
	p.exec(t, "CREATE TRIGGER busy BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION busy()")
	err := s.Prepare(t.Context(), output(2, "delete absent"))
	if err == nil || !strings.Contains(err.Error(), "lock_not_available") {
		t.Errorf("got %v, want the database's error", err)
	}
}
