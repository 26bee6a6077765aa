package keys_test

import (
	"database/sql"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

func TestARecordedDeletionSurvivesAKill(t *testing.T) {
	t.Parallel()
	j := withOrders(e2e.SQLJob(t, ordersInSQL+revenue+`
CREATE TABLE published WITH (connector = 'sqlite', path = 'out.db', table = 't', create_table = true) AS SELECT * FROM revenue;`))
	pod := j.Holding()
	pod.AwaitReady()
	db := must(sql.Open("sqlite", filepath.Join(j.Dir, "out.db")))
	defer db.Close()
	db.SetMaxOpenConns(1)
	must(db.Exec("PRAGMA busy_timeout = 60000"))
	must(db.Exec("BEGIN IMMEDIATE"))
	request := j.StartProcess(exec.Command("tridentd", "state", "delete", j.File, "--data", j.Data, "revenue", "ann", "--yes"))
	j.Await("the commit", func(st *server.Status) bool { return len(st.InFlight) > 0 && st.InFlight[0].Phase == "committing" })
	pod.Signal(os.Kill)
	<-pod.Done
	if request.Exit(e2e.Patience) == 0 {
		t.Error("the command has reported a deletion that did not commit")
	}
	must(db.Exec("ROLLBACK"))
	j.Holds("revenue", "ann,1", "bob,2")

	appendOrders(j, orderOf("ann", 10))
	j.Run(0)
	j.Holds("revenue", "ann,10", "bob,2")
	var total int
	if err := db.QueryRow("SELECT sum(total) FROM t").Scan(&total); err != nil || total != 12 {
		t.Errorf("the sink has the total %d, %v", total, err)
	}
	verify(j)
}
