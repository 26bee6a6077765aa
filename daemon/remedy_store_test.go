package daemon_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/server"
)

// crashed returns a job whose data directory is as a crash leaves it after three batches of one line "a" each, and the
// path of its write-ahead log, which holds all three.
func crashed(t *testing.T, more string) (j *job, wal string) {
	j = newJob(t, nil, countingFile("batch: {max_records: 1, max_pending: 1}\n"+more))
	j.put("in.txt", "a\na\na\n")
	p := j.spawn(j.runArgs()...)
	j.awaitNext(3)
	p.signal(os.Kill)
	p.exit(patience)
	logs, err := filepath.Glob(filepath.Join(j.store(), "db", "*.log"))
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
	before := files(t, j.data)
	for _, command := range [][]string{{"query", "counts"}, {"ledger"}, {"replay", "--verify"}} {
		j.failsWith(batch.CodeStoreDamaged, command...).says("`tridentd repair ")
	}
	stop := j.haltsWith(batch.CodeStoreDamaged, "--fresh")
	exit, _, errs := j.command("repair")
	if changed := differing(before, files(t, j.data)); exit != 2 || len(changed) > 0 {
		t.Fatalf("repair without --yes: exit %d, changed %v\n%s", exit, changed, errs)
	}
	j.tells(errs, "intact up to txid 2", "txid 3 is lost")

	stop.follow("repair")
	j.holds("counts", "a,2")
	j.put("in.txt", "a\na\na\nb\n")
	j.resumesWith("a,3", "b,1")
	j.outHolds("out", "a", "a", "a", "b")
	for command, want := range map[string]string{"repair": "nothing to repair", "replay --verify": "final state equal"} {
		if exit, out, errs := j.command(strings.Fields(command)...); exit != 0 || !strings.Contains(out+errs, want) {
			t.Errorf("%s: exit %d\n%s%s", command, exit, out, errs)
		}
	}
}

func TestRemedyForStoreDamagedByALostLog(t *testing.T) {
	t.Parallel()
	j, wal := crashed(t, "")
	j.removes(wal)
	j.tells(j.haltsWith(batch.CodeStoreDamaged).follow("repair"), "txids 1 to 3 are lost")
	j.resumesWith("a,3")
}

func TestRemedyForStoreDamagedBeyondRepair(t *testing.T) {
	t.Parallel()
	for name, lost := range map[string]string{"table": "db/*.sst", "FORMAT": "FORMAT"} {
		damaged := func(t *testing.T) (*job, advice) {
			j, b := countingTwoTopics(t)
			j.must(0, "savepoint", "create", "--name", "s")
			b.produce("t", "b")
			j.run(0)
			j.removes(storeFile(t, j.store(), lost))
			j.failsWith(batch.CodeStoreDamaged, "repair", "--yes")
			var log lockedBuffer
			exit := daemon.Execute(t.Context(), []string{"query", "--data", j.data, "counts"}, &log, &log)
			j.adviceIn(batch.CodeStoreDamaged, exit, log.String())
			exit, out, _ := j.command("doctor", "--format", "csv")
			if exit != 1 || !strings.Contains(out, ",store_damaged,") || strings.Contains(out, "is empty") {
				t.Errorf("doctor: exit %d\n%s", exit, out)
			}
			stop := j.haltsWith(batch.CodeStoreDamaged)
			if strings.Contains(stop.line, "repair ") {
				t.Errorf("repair is advised where it fails: %s", stop.line)
			}
			return j, stop
		}
		t.Run("restoring without a "+name, func(t *testing.T) {
			j, stop := damaged(t)
			stop.follow("savepoint restore", "NAME", "s")
			j.resumesWith("a,1", "b,1", "u,1")
		})
		t.Run("starting over without a "+name, func(t *testing.T) {
			j, stop := damaged(t)
			stop.startOver()
			j.resumesWith("a,1", "b,1", "u,1")
		})
	}
}

func TestRemedyForStoreMissing(t *testing.T) {
	t.Parallel()
	for name, fix := range map[string]func(j *job, stop advice, moved string){
		"the right directory": func(j *job, stop advice, moved string) {
			stop.says("with --data")
			j.data = moved
		},
		"a savepoint":   func(_ *job, stop advice, _ string) { stop.follow("savepoint restore", "NAME", "s") },
		"starting over": func(_ *job, stop advice, _ string) { stop.follow("run") },
	} {
		t.Run(name, func(t *testing.T) {
			j, b := countingTwoTopics(t)
			j.must(0, "savepoint", "create", "--name", "s")
			b.produce("t", "b")
			moved := j.moveStoreAway()
			stop := j.haltsWith(batch.CodeStoreMissing)
			if exit, out, _ := j.command("doctor", "--format", "csv"); exit != 1 || !strings.Contains(out, ",store_missing,") {
				t.Errorf("doctor after the refused start: exit %d\n%s", exit, out)
			}
			fix(j, stop, moved)
			j.resumesWith("a,1", "b,1", "u,1")
		})
	}
}

func TestRemedyForStoreInUse(t *testing.T) {
	t.Parallel()
	j := newJob(t, nil, countingFile(""))
	j.put("in.txt", "a\n")
	p := j.spawn(j.runArgs()...)
	j.await("the first commit", func(st *server.Status) bool { return st.Committed > 0 })
	j.haltsWith(batch.CodeStoreInUse).says(fmt.Sprintf("process %d on", p.cmd.Process.Pid), "stop that process")
	p.signal(os.Kill)
	p.exit(patience)
	j.put("in.txt", "a\na\n")
	j.resumesWith("a,2")
}

func TestRemedyForStoreForeign(t *testing.T) {
	t.Parallel()
	other := newJob(t, nil, strings.Replace(countingFile(""), "pipeline: counting", "pipeline: other", 1))
	other.put("in.txt", "other\n")
	other.run(0)
	j := newJob(t, nil, countingFile(""))
	j.put("in.txt", "a\n")
	if err := os.CopyFS(j.store(), os.DirFS(other.store())); err != nil {
		t.Fatal(err)
	}
	j.haltsWith(batch.CodeStoreForeign).says("with --data, or an empty one")
	j.data = t.TempDir()
	j.resumesWith("a,1")
}

func TestRemovingTheOnlyCopyNeedsConsent(t *testing.T) {
	t.Parallel()
	j := newJob(t, nil, countingFile(""))
	j.put("in.txt", "a\n")
	j.run(0)
	for _, name := range []string{"first", "second"} {
		j.must(0, "savepoint", "create", "--name", name)
	}
	j.removes(j.store())
	j.must(0, "savepoint", "remove", "first")
	j.tells(j.must(2, "savepoint", "remove", "second"), "only copy", "txid 1", "--yes")
	j.must(0, "savepoint", "verify", "second")
	j.must(0, "savepoint", "remove", "second", "--yes")
	j.must(2, "savepoint", "verify", "second")
}

func TestAFreshStoreIsNoCopyOfAnOldSavepoint(t *testing.T) {
	t.Parallel()
	j := newJob(t, nil, countingFile(""))
	grow := func(lines string, flags ...string) {
		j.put("in.txt", lines)
		j.run(0, flags...)
	}
	grow("a\n")
	grow("a\na\n")
	j.must(0, "savepoint", "create", "--name", "old")
	j.removes(j.store())
	for i := 1; i <= 3; i++ { // before, at and after the savepoint's txid
		if i == 1 {
			grow("b\n", "--fresh")
		} else {
			grow(strings.Repeat("b\n", i))
		}
		j.tells(j.must(2, "savepoint", "remove", "old"), "only copy", "--yes")
	}
	j.must(0, "savepoint", "create", "--name", "new")
	j.tells(j.must(2, "savepoint", "remove", "old"), "only copy")
	j.must(0, "savepoint", "remove", "new")
}
