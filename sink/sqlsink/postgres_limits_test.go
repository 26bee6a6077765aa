//go:build realsql

package sqlsink

import (
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// await waits until a condition on the connections of a user holds.
func (p place) await(t *testing.T, user, condition string) {
	t.Helper()
	db, deadline := p.db(t), time.Now().Add(time.Minute)
	query := "SELECT coalesce(" + condition + ", false) FROM pg_stat_activity WHERE usename = $1"
	for holds := false; !holds; time.Sleep(20 * time.Millisecond) {
		must(t, db.QueryRowContext(t.Context(), query, user).Scan(&holds))
		if time.Now().After(deadline) {
			t.Fatalf("%s does not come to hold", condition)
		}
	}
}

func TestTheTimeoutsOfTheRoleDoNotApply(t *testing.T) {
	t.Parallel()
	p := server(t)
	p.exec(t, `CREATE TABLE t (k text PRIMARY KEY, v bigint);
CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(2.1); RETURN NEW; END';
CREATE TRIGGER slow BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION slow()`)
	name, user := p.newWriter(t)
	const timeouts = " FROM pg_settings WHERE name IN ('statement_timeout', 'idle_in_transaction_session_timeout', 'transaction_timeout')"
	p.exec(t, p.rows(t, "SELECT 'ALTER ROLE "+name+" SET ' || name || ' = 2000;'"+timeouts))
	s := user.mirror(t)
	s.db.SetMaxOpenConns(1)
	must(t, s.Prepare(t.Context(), output(1, `{"k":"a","v":1}`)))
	p.await(t, name, "bool_or(state = 'idle in transaction' AND state_change < now() - interval '2.1s')")
	var finite, restored bool
	must(t, s.tx.QueryRowContext(t.Context(), "SELECT bool_and(setting::int > 2000)"+timeouts).Scan(&finite))
	must(t, s.Commit(t.Context()))
	must(t, s.db.QueryRowContext(t.Context(), "SELECT bool_and(setting::int = 2000)"+timeouts).Scan(&restored))
	if !finite || !restored {
		t.Errorf("the transaction has its own finite limits: %t; the session has the role's again: %t", finite, restored)
	}
	p.expect(t, "SELECT k FROM t", "a")
}

func TestOnlyAFrozenSinkLosesItsTransaction(t *testing.T) {
	t.Parallel()
	p := server(t)
	p.exec(t, "CREATE TABLE t (k text PRIMARY KEY, v bigint)")
	s := place{url: testenv.PgBouncer(t, p.url)}.mirror(t)
	s.cfg.Timeout = 2 * time.Second
	must(t, s.Prepare(t.Context(), output(1, `{"k":"a","v":1}`)))
	user := p.rows(t, "SELECT current_user")
	const ours = "datname = current_database() AND backend_xid IS NOT NULL"
	p.await(t, user, "bool_or("+ours+" AND xact_start < now() - interval '5s')")
	must(t, s.Commit(t.Context()))

	// This is Sink.begin without keepAlive.
	tx, err := s.db.BeginTx(t.Context(), nil)
	must(t, err)
	defer tx.Rollback()
	frozen := &transaction{Tx: tx, limit: s.cfg.Timeout}
	must(t, frozen.setLimits(t.Context()))
	must(t, frozen.exec(t.Context(), "UPDATE t SET v = 100"))
	p.exec(t, "SET lock_timeout = '1min'; UPDATE t SET v = v + 1")
	p.expect(t, "SELECT v FROM t", "2")
}
