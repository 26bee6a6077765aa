package daemon_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

// crashed returns a job whose data directory is as a crash leaves it after three batches of one line "a" each, and the
// path of its write-ahead log, which holds all three.
func crashed(t *testing.T, more string) (j *e2e.Job, wal string) {
	j = e2e.NewJob(t, nil, e2e.CountingFile("batch: {max_records: 1, max_pending: 1}\n"+more))
	j.Put("in.txt", "a\na\na\n")
	p := j.Spawn(j.RunArgs()...)
	j.AwaitNext(3)
	p.Signal(os.Kill)
	p.Exit(e2e.Patience)
	logs, err := filepath.Glob(filepath.Join(j.Store(), "db", "*.log"))
	if err != nil || len(logs) == 0 {
		t.Fatalf("no write-ahead log: %v", err)
	}
	return j, logs[len(logs)-1]
}

// loseLastWrite cuts the last record of a write-ahead log short.
func loseLastWrite(t *testing.T, wal string) {
	content, err := os.ReadFile(wal)
	if err == nil {
		err = os.Truncate(wal, int64(len(strings.TrimRight(string(content), "\x00"))-20))
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestRemedyForStoreDamagedByALostCommit(t *testing.T) {
	t.Parallel()
	j, wal := crashed(t, linesToFiles)
	loseLastWrite(t, wal)
	before := e2e.FileContents(t, j.Data)
	for _, command := range [][]string{{"query", "counts"}, {"ledger"}, {"replay", "--verify"}} {
		j.FailsWith(batch.CodeStoreDamaged, command...).Says("`tridentd repair ")
	}
	stop := j.HaltsWith(batch.CodeStoreDamaged, "--fresh")
	exit, _, errs := j.Command("repair")
	if changed := e2e.DifferingFiles(before, e2e.FileContents(t, j.Data)); exit != 2 || len(changed) > 0 {
		t.Fatalf("repair without --yes: exit %d, changed %v\n%s", exit, changed, errs)
	}
	j.Tells(errs, "intact up to txid 2", "txid 3 is lost")

	stop.Follow("repair")
	j.Holds("counts", "a,2")
	j.Put("in.txt", "a\na\na\nb\n")
	j.ResumesWith("a,3", "b,1")
	outHolds(j, "out", "a", "a", "a", "b")
	for command, want := range map[string]string{"repair": "nothing to repair", "replay --verify": "final state equal"} {
		if exit, out, errs := j.Command(strings.Fields(command)...); exit != 0 || !strings.Contains(out+errs, want) {
			t.Errorf("%s: exit %d\n%s%s", command, exit, out, errs)
		}
	}
}

func TestRemedyForStoreDamagedByALostLog(t *testing.T) {
	t.Parallel()
	j, wal := crashed(t, "")
	j.Removes(wal)
	j.Tells(j.HaltsWith(batch.CodeStoreDamaged).Follow("repair"), "txids 1 to 3 are lost")
	j.ResumesWith("a,3")
}

func TestRemedyForStoreDamagedBeyondRepair(t *testing.T) {
	t.Parallel()
	for name, lost := range map[string]string{"table": "db/*.sst", "FORMAT": "FORMAT"} {
		damaged := func(t *testing.T) (*e2e.Job, e2e.Advice) {
			j, b := countingTwoTopics(t)
			j.Must(0, "savepoint", "create", "--name", "s")
			b.Produce("t", "b")
			j.Run(0)
			j.Removes(e2e.StoreFile(t, j.Store(), lost))
			j.FailsWith(batch.CodeStoreDamaged, "repair", "--yes")
			var log e2e.LockedBuffer
			exit := daemon.Execute(t.Context(), []string{"query", "--data", j.Data, "counts"}, &log, &log)
			j.AdviceIn(batch.CodeStoreDamaged, exit, log.String())
			exit, out, _ := j.Command("doctor", "--format", "csv")
			if exit != 1 || !strings.Contains(out, ",store_damaged,") || strings.Contains(out, "is empty") {
				t.Errorf("doctor: exit %d\n%s", exit, out)
			}
			stop := j.HaltsWith(batch.CodeStoreDamaged)
			if strings.Contains(stop.Line, "repair ") {
				t.Errorf("repair is advised where it fails: %s", stop.Line)
			}
			return j, stop
		}
		t.Run("restoring without a "+name, func(t *testing.T) {
			j, stop := damaged(t)
			stop.Follow("savepoint restore", "NAME", "s")
			j.ResumesWith("a,1", "b,1", "u,1")
		})
		t.Run("starting over without a "+name, func(t *testing.T) {
			j, stop := damaged(t)
			stop.StartOver()
			j.ResumesWith("a,1", "b,1", "u,1")
		})
	}
}

func TestRemedyForStoreMissing(t *testing.T) {
	t.Parallel()
	for name, fix := range map[string]func(j *e2e.Job, stop e2e.Advice, moved string){
		"the right directory": func(j *e2e.Job, stop e2e.Advice, moved string) {
			stop.Says("with --data")
			j.Data = moved
		},
		"a savepoint":   func(_ *e2e.Job, stop e2e.Advice, _ string) { stop.Follow("savepoint restore", "NAME", "s") },
		"starting over": func(_ *e2e.Job, stop e2e.Advice, _ string) { stop.Follow("run") },
	} {
		t.Run(name, func(t *testing.T) {
			j, b := countingTwoTopics(t)
			j.Must(0, "savepoint", "create", "--name", "s")
			b.Produce("t", "b")
			moved := j.MoveStoreAway()
			stop := j.HaltsWith(batch.CodeStoreMissing)
			if exit, out, _ := j.Command("doctor", "--format", "csv"); exit != 1 || !strings.Contains(out, ",store_missing,") {
				t.Errorf("doctor after the refused start: exit %d\n%s", exit, out)
			}
			fix(j, stop, moved)
			j.ResumesWith("a,1", "b,1", "u,1")
		})
	}
}

func TestRemedyForStoreInUse(t *testing.T) {
	t.Parallel()
	j := e2e.NewJob(t, nil, e2e.CountingFile(""))
	j.Put("in.txt", "a\n")
	p := j.Spawn(j.RunArgs()...)
	j.Await("the first commit", func(st *server.Status) bool { return st.Committed > 0 })
	j.HaltsWith(batch.CodeStoreInUse).Says(fmt.Sprintf("process %d on", p.Cmd.Process.Pid), "stop that process")
	p.Signal(os.Kill)
	p.Exit(e2e.Patience)
	j.Put("in.txt", "a\na\n")
	j.ResumesWith("a,2")
}

func TestRemedyForStoreForeign(t *testing.T) {
	t.Parallel()
	other := e2e.NewJob(t, nil, strings.Replace(e2e.CountingFile(""), "pipeline: counting", "pipeline: other", 1))
	other.Put("in.txt", "other\n")
	other.Run(0)
	j := e2e.NewJob(t, nil, e2e.CountingFile(""))
	j.Put("in.txt", "a\n")
	if err := os.CopyFS(j.Store(), os.DirFS(other.Store())); err != nil {
		t.Fatal(err)
	}
	j.HaltsWith(batch.CodeStoreForeign).Says("with --data, or an empty one")
	j.Data = t.TempDir()
	j.ResumesWith("a,1")
}

func TestRemovingTheOnlyCopyNeedsConsent(t *testing.T) {
	t.Parallel()
	j := e2e.NewJob(t, nil, e2e.CountingFile(""))
	j.Put("in.txt", "a\n")
	j.Run(0)
	for _, name := range []string{"first", "second"} {
		j.Must(0, "savepoint", "create", "--name", name)
	}
	j.Removes(j.Store())
	j.Must(0, "savepoint", "remove", "first")
	j.Tells(j.Must(2, "savepoint", "remove", "second"), "only copy", "txid 1", "--yes")
	j.Must(0, "savepoint", "verify", "second")
	j.Must(0, "savepoint", "remove", "second", "--yes")
	j.Must(2, "savepoint", "verify", "second")
}

func TestAFreshStoreIsNoCopyOfAnOldSavepoint(t *testing.T) {
	t.Parallel()
	j := e2e.NewJob(t, nil, e2e.CountingFile(""))
	grow := func(lines string, flags ...string) {
		j.Put("in.txt", lines)
		j.Run(0, flags...)
	}
	grow("a\n")
	grow("a\na\n")
	j.Must(0, "savepoint", "create", "--name", "old")
	j.Removes(j.Store())
	for i := 1; i <= 3; i++ { // before, at and after the savepoint's txid
		if i == 1 {
			grow("b\n", "--fresh")
		} else {
			grow(strings.Repeat("b\n", i))
		}
		j.Tells(j.Must(2, "savepoint", "remove", "old"), "only copy", "--yes")
	}
	j.Must(0, "savepoint", "create", "--name", "new")
	j.Tells(j.Must(2, "savepoint", "remove", "old"), "only copy")
	j.Must(0, "savepoint", "remove", "new")
}
