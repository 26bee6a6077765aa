package arrival

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

func TestDeletedFilesStayIdleWithoutBeingListed(t *testing.T) {
	j := e2e.SQLJob(t, `
CREATE TABLE orders (id int, at timestamptz) WITH (connector = 'file', paths = '*.jsonl', format = 'json', event_time = 'at', lateness = '0s', idle = '1h');
CREATE MATERIALIZED VIEW hours AS SELECT window_start, count(*) AS n FROM orders, tumble(at, interval '1 hour') GROUP BY window_start;
`)
	upload := func(id, hour int) string {
		name := fmt.Sprintf("upload%d.jsonl", id)
		j.Put(name, fmt.Sprintf(`{"id":%d,"at":"2026-03-02T%02d:00:00Z"}`+"\n", id, hour))
		return filepath.Join(j.Dir, name)
	}
	var paths []string
	for id := range 100 {
		paths = append(paths, upload(id, 9))
	}
	j.Run(0)
	j.Removes(paths...)
	upload(100, 11)
	upload(101, 12)
	j.Run(0)

	ledger := j.Ledger()
	last := ledger[len(ledger)-1]
	if len(last.Idle) > 0 || len(last.Active) != 3 || last.Watermarks[0].Time.Hour() != 11 {
		t.Errorf("idle %v, active %v, watermarks %v", last.Idle, last.Active, last.Watermarks)
	}
	for id := range 100 { // a replay needs them
		upload(id, 9)
	}
	if code, said := j.Verify(); code != 0 {
		t.Errorf("replay --verify: exit %d\n%s", code, said)
	}
}

const (
	unlistedWarning = "is not listed any more"
	ignoreLost      = ", ignore_lost_lines = true"
)

// spool returns a job that commits one record at a time, and whose table has further options.
func spool(t *testing.T, options string) *e2e.Job {
	return e2e.SQLJob(t, `
SET batch.max_records = 1;
CREATE TABLE orders (id int) WITH (connector = 'file', paths = '*.json*', format = 'json'`+options+`);
CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n, sum(id) AS ids FROM orders;
`)
}

// orders returns a line for each id. They are so long that the first one alone identifies a rotated log.
func orders(ids ...any) string {
	var b strings.Builder
	for _, id := range ids {
		fmt.Fprintf(&b, `{"id":%v%1000s}`+"\n", id, "")
	}
	return b.String()
}

// readPartly adds a file, and runs the job until it stops after the file's first record.
func readPartly(j *e2e.Job, name string, first int) {
	j.Put(name, orders(first, `"bad"`))
	j.HaltsWith(batch.CodeBadRecord)
}

func deletePartlyRead(j *e2e.Job, name string, first int) {
	readPartly(j, name, first)
	j.Removes(filepath.Join(j.Dir, name))
}

func gzipped(t *testing.T, text string) string {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	if _, err := w.Write([]byte(text)); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func TestAStartIgnoresDeletedFilesThatWereReadToTheirEnd(t *testing.T) {
	j := spool(t, "")
	read := map[string]string{
		"lines.jsonl":     orders(1, 2) + "\n",
		"unended.jsonl":   strings.TrimSpace(orders(3, 4)),
		"array.json":      `[{"id":5}, {"id":6}]` + "\n",
		"packed.jsonl.gz": gzipped(t, orders(7, 8)),
		"block.jsonl":     fmt.Sprintf("%-*s\n", 256<<10-1, `{"id":9}`), // ends with its block
	}
	for name, content := range read {
		j.Put(name, content)
	}
	j.Run(0)
	for name := range read {
		j.Removes(filepath.Join(j.Dir, name))
	}
	j.Put("next.jsonl", orders(10))
	j.Lacks(j.Run(0), unlistedWarning)
	j.Holds("total", "10,55")
}

func TestAStartStopsUntilAPartlyReadFileIsBack(t *testing.T) {
	for _, options := range []string{"", ", rotate = true", ", rotate = false"} {
		j := spool(t, options)
		deletePartlyRead(j, "a.jsonl", 1)
		j.Put("b.jsonl", orders(4))
		for range 2 {
			j.HaltsWith(batch.CodeFileMissing).Says("a.jsonl (source orders, offset 1)", "put the file back")
		}
		j.Holds("total", "1,1")
		j.Put("a.jsonl", orders(1, 2))
		j.Run(0)
		j.Holds("total", "3,7")
	}
}

// Half a line makes no batch, so no position shows it.
func TestARestartDoesNotClearTheStopForALostLine(t *testing.T) {
	lose := func() *e2e.Job {
		j := spool(t, "")
		j.Put("a.jsonl", `{"id":`)
		j.Put("b.jsonl", orders(2))
		stop := j.Start()
		j.AwaitNext(1)
		j.Await("the end of the files", func(st *server.Status) bool {
			return !slices.ContainsFunc(st.Partitions, func(p server.PartitionStatus) bool { return p.End < 0 })
		})
		j.Removes(filepath.Join(j.Dir, "a.jsonl"))
		j.Eventually(func() bool { _, isRunning := j.Status(); return !isRunning })
		_, log := stop()
		j.Tells(log, "its last record was not read")
		for range 2 {
			j.HaltsWith(batch.CodeFileMissing).Says("a.jsonl", "put the file back")
		}
		return j
	}
	j := lose()
	j.Put("a.jsonl", orders(1))
	j.Run(0)
	j.Removes(filepath.Join(j.Dir, "a.jsonl"))
	j.Run(0)
	j.Holds("total", "2,3")

	j = lose()
	j.Replace("'json'", "'json'"+ignoreLost)
	j.Run(0)
	j.Replace(ignoreLost, "")
	j.Run(0)
	j.Holds("total", "1,2")
	if code, said := j.Verify(); code != 0 {
		t.Errorf("replay --verify: exit %d\n%s", code, said)
	}
}

func TestTheLossOfAFileIsAcceptedOnce(t *testing.T) {
	j := spool(t, "")
	accept := func() {
		j.HaltsWith(batch.CodeFileMissing).Says("to continue without the missing lines", "ignore_lost_lines")
		j.Replace("'json'", "'json'"+ignoreLost)
		j.Tells(j.Run(0), unlistedWarning)
		j.Replace(ignoreLost, "")
		j.Run(0)
	}
	deletePartlyRead(j, "a.jsonl", 1)
	accept()
	deletePartlyRead(j, "b.jsonl", 2)
	accept()
	j.Holds("total", "2,3")

	j.Put("a.jsonl", orders(1, 4, `"bad"`)) // it returns, and is lost again further on
	j.HaltsWith(batch.CodeBadRecord)
	j.Removes(filepath.Join(j.Dir, "a.jsonl"))
	accept()
	j.Holds("total", "3,7")

	j.Put("a.jsonl", orders(1, 4, 8))
	j.Put("b.jsonl", orders(2))
	j.Run(0)
	j.Holds("total", "4,15")
	if code, said := j.Verify(); code != 0 {
		t.Errorf("replay --verify: exit %d\n%s", code, said)
	}
}

func TestArchivingDoesNotHideALostFile(t *testing.T) {
	j := spool(t, "")
	j.Replace("max_records = 1;", "max_records = 1000;")
	var paths []string
	for id := range 140 {
		name := fmt.Sprintf("upload%d.jsonl", id)
		j.Put(name, orders(1000+id))
		paths = append(paths, filepath.Join(j.Dir, name))
	}
	j.Run(0)
	j.Replace("max_records = 1000;", "max_records = 1;")
	j.Put("b.jsonl", orders(2, `"bad"`))
	deletePartlyRead(j, "a.jsonl", 1)
	j.Removes(append(paths, filepath.Join(j.Dir, "b.jsonl"))...)
	for range 2 {
		j.HaltsWith(batch.CodeFileMissing).Says("a.jsonl (source", "2 files are gone", "the next is b.jsonl")
	}
}

func TestAStartDoesNotMissAFileThatTheUserHasSkipped(t *testing.T) {
	for name, skip := range map[string]func(*e2e.Job){
		"other paths": func(j *e2e.Job) {
			j.Replace("*.json*", "b*.json*")
			j.Succeeds("migrate", "--accept")
		},
		"offset reset": func(j *e2e.Job) { j.Offsets(0, "reset", "--to", "latest", "--yes") },
	} {
		t.Run(name, func(t *testing.T) {
			j := spool(t, "")
			readPartly(j, "a.jsonl", 1)
			skip(j)
			j.Removes(filepath.Join(j.Dir, "a.jsonl"))
			j.Put("b.jsonl", orders(2))
			j.Run(0)
			j.Holds("total", "2,3")
		})
	}
}

func TestAStartFindsAPartlyReadLogThatWasRotated(t *testing.T) {
	for name, content := range map[string]string{
		"a.jsonl.1":     orders(1, 2),
		"a.jsonl.1.gz":  gzipped(t, orders(1, 2)),
		"old/a.jsonl.1": orders(1, 2),
	} {
		j := spool(t, ", rotate = true")
		j.Replace("*.json*", "*.jsonl")
		deletePartlyRead(j, "a.jsonl", 1)
		if err := os.Mkdir(filepath.Join(j.Dir, "old"), 0o700); err != nil {
			t.Fatal(err)
		}
		j.Put(name, content)
		j.Run(0)
		j.Holds("total", "2,3")
	}
}

func TestALogThatWasGivenUpDoesNotStopALaterStart(t *testing.T) {
	j := spool(t, ", rotate = true")
	readPartly(j, "a.jsonl", 1)
	j.Put("a.jsonl", orders(2))
	j.HaltsWith(batch.CodeFileMissing)
	j.Replace("'json'", "'json'"+ignoreLost)
	j.Run(0)
	j.Replace(ignoreLost, "")
	j.Removes(filepath.Join(j.Dir, "a.jsonl"))
	j.Run(0)
	j.Holds("total", "2,3")
}

func TestTheRestOfADamagedFileCanBeGivenUp(t *testing.T) {
	j := spool(t, "")
	j.Put("a.json", `[{"id":1}, {"id":`)
	j.HaltsWith(batch.CodeFileDamaged).Says("move it away", "ignore_lost_lines")
	j.Removes(filepath.Join(j.Dir, "a.json"))
	j.Replace("'json'", "'json'"+ignoreLost)
	j.Run(0)
	j.Holds("total", "1,1")
}

func TestAReplicaStopsForALostFileUntilAnyReplicaAcceptsThat(t *testing.T) {
	j := e2e.NewJob(t, e2e.FakeBrokers(t), `pipeline: shop
connections: {kafka: {brokers: BROKERS}}
ledger: {kafka: {lease: 60s}}
batch: {max_records: 1}
sources:
  orders: {file: {paths: ["*.jsonl"]}, decode: json, types: {id: int}}
streams:
  total: {from: orders, steps: [{aggregate: {n: count(), ids: sum(id)}}]}
`)
	deletePartlyRead(j, "a.jsonl", 1)
	standby := j.Replica()
	standby.HaltsWith(batch.CodeFileMissing, "--standby").Says("a.jsonl", "ignore_lost_lines: true")

	const accepting = `"], ignore_lost_lines: true}`
	j.Replace(`.jsonl"]}`, ".jsonl"+accepting)
	j.Run(0)
	j.Replace(accepting, `"]}`)
	j.Put("b.jsonl", orders(2))
	standby.Run(0, "--standby")
	standby.Holds("total", "2,3")
}
