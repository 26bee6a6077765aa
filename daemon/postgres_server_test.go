//go:build realsql

package daemon_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/server"
)

// This file has the tests of the PostgreSQL source that disturb a whole server.

func (r *replicated) configure(setting string) {
	r.t.Helper()
	r.sql("ALTER SYSTEM SET "+setting, "SELECT pg_reload_conf()")
}

func TestPostgresServerSettings(t *testing.T) {
	t.Parallel()
	pg := testenv.OwnPostgres(t, testenv.Set("wal_level", "replica"))
	r := replicatedOn(t, pg, createShop)
	r.declareShop(checkOften + "SET memory_limit = '128MiB';")
	r.haltsWith(batch.CodeConfiguration).says("wal_level = replica", "rds.logical_replication")
	r.configure("wal_level = logical")
	pg.Stop(t)
	pg.Start(t)

	t.Log("the application's commits would wait for the pipeline")
	r.configure("synchronous_standby_names = 'FIRST 1 (other, *)'")
	r.untilTrue("SELECT current_setting('synchronous_standby_names') <> ''")
	r.haltsWith(batch.CodeConfiguration).says("synchronous_standby_names")
	r.configure("synchronous_standby_names = ''")
	r.untilTrue("SELECT current_setting('synchronous_standby_names') = ''")

	t.Log("a transaction in another database holds up the slot")
	other := replicatedOn(t, pg, "").session()
	if _, err := other.Exec(t.Context(), "BEGIN; SELECT pg_current_xact_id()"); err != nil {
		t.Fatal(err)
	}
	stop := r.start()
	blocker := fmt.Sprintf("waits for the end of the transaction of process %d", other.PgConn().PID())
	r.await(blocker, func(st *server.Status) bool { return strings.Contains(fmt.Sprint(st.Reasons), blocker) })
	if err := other.Close(context.Background()); err != nil {
		t.Fatal(err)
	}
	r.follows()

	t.Log("a paused pipeline disconnects once it has enough, and continues")
	r.does("pause")
	r.sql(strings.Repeat("BEGIN; UPDATE orders SET customer = repeat(md5(random()::text), 2000); COMMIT;", 6))
	r.untilTrue("SELECT NOT active FROM " + ourSlots)
	r.sql("UPDATE orders SET customer = 'c' || id % 2")
	r.does("resume")
	r.follows()

	t.Log("a crash can move the slot back")
	r.sql("UPDATE orders SET amount = amount + 1")
	r.follows()
	pg.Kill(t)
	pg.Start(t)
	r.sql("UPDATE orders SET amount = amount + 1")
	r.follows()
	if _, log := stop(); strings.Count(log, "a table is copied") != 1 {
		t.Errorf("the table was not copied once:\n%s", log)
	}

	t.Log("changes that are not durable yet do not keep the server from shutting down")
	r.declareShop("SET connections.postgres.check_every = '1h';")
	stop = r.start()
	r.await("the start", func(st *server.Status) bool { return st.Ready })
	r.does("pause")
	r.untilTrue("SELECT write_lsn >= '" + r.sql("UPDATE orders SET amount = 0", "SELECT pg_current_wal_lsn()") + "' FROM pg_stat_replication")
	pg.Stop(t)
	if log := r.serverLog(); !strings.HasSuffix(strings.TrimSpace(log), "database system is shut down") {
		t.Errorf("the server has not shut down gracefully:\n%s", log)
	}
	pg.Start(t)
	r.does("resume")
	r.follows()
	stop()

	t.Log("the server gives up the log of a stopped pipeline")
	r.slot()
	r.configure("max_slot_wal_keep_size = 0")
	r.until("the slot is lost", func() bool {
		return r.sql("UPDATE orders SET amount = amount + 1", "SELECT pg_switch_wal()", "CHECKPOINT", "SELECT wal_status FROM "+ourSlots) == "lost"
	})
	r.configure("max_slot_wal_keep_size = -1")
	r.resyncs("max_slot_wal_keep_size")
	r.slot() // the lost one is gone
}

func (r *replicated) serverLog() string {
	r.t.Helper()
	log, err := os.ReadFile(filepath.Join(r.server.Dir(), "stdout.log"))
	if err != nil {
		r.t.Fatal(err)
	}
	return string(log)
}

// A copy of the server's files has its identifier, its timeline and the slot.
func TestRemedyForChangesMissedByAnotherHistory(t *testing.T) {
	t.Parallel()
	pg := ownLogicalServer(t)
	r := replicatedOn(t, pg, createShop)
	r.declareShop("")
	r.catchesUp()
	files, backup := filepath.Join(pg.Dir(), "data"), filepath.Join(pg.Dir(), "backup")
	whileStopped := func(script string) {
		t.Helper()
		pg.Stop(t)
		if out, err := exec.Command("sh", "-ec", script, "sh", files, backup).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", script, err, out)
		}
		pg.Start(t)
	}
	const (
		backUp    = `cp -a "$1" "$2";`
		restore   = `rm -r "$1"; mv "$2" "$1";`
		asStandby = `touch "$1/standby.signal";`
	)
	advance := func() {
		t.Helper()
		r.sql("UPDATE orders SET amount = amount + 1; CREATE TABLE filler AS SELECT generate_series(1, 20000); DROP TABLE filler")
	}

	t.Log("a promoted standby that has everything")
	listed := newReplicated(t, createShop) // its URL will name the standby first
	pg.Exec(t, "CREATE DATABASE "+listed.sql("SELECT current_database()"))
	advance()
	whileStopped(backUp + asStandby)
	r.elsewhere().failsWith(batch.CodeConfiguration, r.runArgs()...).says("physical standby")
	r.haltsWith(batch.CodeConfiguration).says("physical standby")
	listed.as = strings.Replace(listed.url, "@", "@"+pg.Addr(t)+",", 1)
	listed.declareShop("")
	listed.catchesUp()
	r.sql("SELECT pg_promote()")
	advance()
	if log := r.catchesUp(); strings.Contains(log, "copied") {
		t.Errorf("the table was copied again:\n%s", log)
	}

	t.Log("an earlier timeline")
	whileStopped(restore + backUp)
	r.resyncs("the server is on timeline 1")

	t.Log("a restored copy")
	advance()
	r.catchesUp()
	whileStopped(restore + backUp)
	r.resyncs("the server was restored")

	t.Log("a promoted standby that lacks some, and has written more since")
	advance()
	r.catchesUp()
	whileStopped(restore + asStandby)
	r.sql("SELECT pg_promote()")
	advance()
	advance()
	r.resyncs("was promoted or recovered")

	t.Log("another server")
	elsewhere := newReplicated(t, createShop)
	elsewhere.job = r.job
	elsewhere.declareShop("")
	elsewhere.resyncs("system identifier differs")
}
