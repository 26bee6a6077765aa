//go:build realsql

package pgtables_test

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/server"
)

// This file has the tests of the PostgreSQL source that disturb a whole server.

func TestPostgresServerSettings(t *testing.T) {
	t.Parallel()
	pg := testenv.OwnPostgres(t, testenv.Set("wal_level", "replica"))
	r := e2e.ReplicatedOn(t, pg, e2e.CreateShop)
	r.DeclareShop(e2e.CheckOften + "SET memory_limit = '128MiB';")
	r.HaltsWith(batch.CodeConfiguration).Says("wal_level = replica", "rds.logical_replication")
	r.Configure("wal_level = logical")
	pg.Stop(t)
	pg.Start(t)

	t.Log("the application's commits would wait for the pipeline")
	r.Configure("synchronous_standby_names = 'FIRST 1 (other, *)'")
	r.UntilTrue("SELECT current_setting('synchronous_standby_names') <> ''")
	r.HaltsWith(batch.CodeConfiguration).Says("synchronous_standby_names")
	r.Configure("synchronous_standby_names = ''")
	r.UntilTrue("SELECT current_setting('synchronous_standby_names') = ''")

	t.Log("a transaction in another database holds up the slot")
	other := e2e.ReplicatedOn(t, pg, "").Session()
	if _, err := other.Exec(t.Context(), "BEGIN; SELECT pg_current_xact_id()"); err != nil {
		t.Fatal(err)
	}
	stop := r.Start()
	blocker := fmt.Sprintf("waits for the end of the transaction of process %d", other.PgConn().PID())
	r.Await(blocker, func(st *server.Status) bool { return strings.Contains(fmt.Sprint(st.Reasons), blocker) })
	if err := other.Close(context.Background()); err != nil {
		t.Fatal(err)
	}
	r.Follows()

	t.Log("a paused pipeline disconnects once it has enough, and continues")
	r.Does("pause")
	r.SQL(strings.Repeat("BEGIN; UPDATE orders SET customer = repeat(md5(random()::text), 2000); COMMIT;", 6))
	r.UntilTrue("SELECT NOT active FROM " + e2e.OurSlots)
	r.SQL("UPDATE orders SET customer = 'c' || id % 2")
	r.Does("resume")
	r.Follows()

	t.Log("a crash can move the slot back")
	r.SQL("UPDATE orders SET amount = amount + 1")
	r.Follows()
	pg.Kill(t)
	pg.Start(t)
	r.SQL("UPDATE orders SET amount = amount + 1")
	r.Follows()
	if _, log := stop(); strings.Count(log, "a table is copied") != 1 {
		t.Errorf("the table was not copied once:\n%s", log)
	}

	t.Log("changes that are not durable yet do not keep the server from shutting down")
	r.DeclareShop("SET connections.postgres.check_every = '1h';")
	stop = r.Start()
	r.Await("the start", func(st *server.Status) bool { return st.Ready })
	r.Does("pause")
	r.UntilTrue("SELECT write_lsn >= '" + r.SQL("UPDATE orders SET amount = 0", "SELECT pg_current_wal_lsn()") + "' FROM pg_stat_replication")
	pg.Stop(t)
	if log := r.ServerLog(); !strings.HasSuffix(strings.TrimSpace(log), "database system is shut down") {
		t.Errorf("the server has not shut down gracefully:\n%s", log)
	}
	pg.Start(t)
	r.Does("resume")
	r.Follows()
	stop()

	t.Log("the server gives up the log of a stopped pipeline")
	r.Slot()
	r.Configure("max_slot_wal_keep_size = 0")
	r.Until("the slot is lost", func() bool {
		return r.SQL("UPDATE orders SET amount = amount + 1", "SELECT pg_switch_wal()", "CHECKPOINT", "SELECT wal_status FROM "+e2e.OurSlots) == "lost"
	})
	r.Configure("max_slot_wal_keep_size = -1")
	r.Resyncs("max_slot_wal_keep_size")
	r.Slot() // the lost one is gone
}

// A copy of the server's files has its identifier, its timeline and the slot.
func TestRemedyForChangesMissedByAnotherHistory(t *testing.T) {
	t.Parallel()
	pg := e2e.OwnLogicalServer(t)
	r := e2e.ReplicatedOn(t, pg, e2e.CreateShop)
	r.DeclareShop("")
	r.CatchesUp()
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
		r.SQL("UPDATE orders SET amount = amount + 1; CREATE TABLE filler AS SELECT generate_series(1, 20000); DROP TABLE filler")
	}

	t.Log("a promoted standby that has everything")
	listed := e2e.NewReplicated(t, e2e.CreateShop) // its URL will name the standby first
	pg.Exec(t, "CREATE DATABASE "+listed.SQL("SELECT current_database()"))
	advance()
	whileStopped(backUp + asStandby)
	r.Elsewhere().FailsWith(batch.CodeConfiguration, r.RunArgs()...).Says("physical standby")
	r.HaltsWith(batch.CodeConfiguration).Says("physical standby")
	listed.PipelineURL = strings.Replace(listed.URL, "@", "@"+pg.Addr(t)+",", 1)
	listed.DeclareShop("")
	listed.CatchesUp()
	r.SQL("SELECT pg_promote()")
	advance()
	if log := r.CatchesUp(); strings.Contains(log, "copied") {
		t.Errorf("the table was copied again:\n%s", log)
	}

	t.Log("an earlier timeline")
	whileStopped(restore + backUp)
	r.Resyncs("the server is on timeline 1")

	t.Log("a restored copy")
	advance()
	r.CatchesUp()
	whileStopped(restore + backUp)
	r.Resyncs("the server was restored")

	t.Log("a promoted standby that lacks some, and has written more since")
	advance()
	r.CatchesUp()
	whileStopped(restore + asStandby)
	r.SQL("SELECT pg_promote()")
	advance()
	advance()
	r.Resyncs("was promoted or recovered")

	t.Log("another server")
	elsewhere := e2e.NewReplicated(t, e2e.CreateShop)
	elsewhere.Job = r.Job
	elsewhere.DeclareShop("")
	elsewhere.Resyncs("system identifier differs")
}
