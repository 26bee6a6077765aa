package delivery_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/sinktest"
)

// archive is a job that copies numbers to files once an hour.
type archive struct {
	*e2e.Job
	added int
}

func newArchive(t *testing.T) *archive {
	return &archive{Job: e2e.SQLJob(t, `CREATE TABLE numbers (n int) WITH (connector = 'file', paths = 'in-*.jsonl', format = 'json');
CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n FROM numbers;
CREATE TABLE archive WITH (connector = 'file', dir = 'out', format = 'json', commit_every = '1h') AS SELECT n FROM numbers;
`)}
}

// add adds the next number to the input.
func (a *archive) add() {
	a.added++
	a.Put(fmt.Sprintf("in-%03d.jsonl", a.added), fmt.Sprintf(`{"n":%d}`+"\n", a.added))
}

// awaitSink waits until the sink has been given all numbers, of which some wait.
func (a *archive) awaitSink(waiting int64) {
	a.T.Helper()
	a.Await("the sink's records", func(st *server.Status) bool {
		return len(st.Sinks) == 1 && st.Sinks[0].Records == int64(a.added) && st.Sinks[0].Waiting == waiting
	})
}

// crashWith adds numbers in separate batches, and kills the process while they wait.
func (a *archive) crashWith(numbers int64) {
	a.T.Helper()
	p := a.Spawn(a.RunArgs()...)
	for n := range numbers {
		a.add()
		a.awaitSink(n + 1)
	}
	p.Signal(os.Kill)
	<-p.Done
}

// has compares the content of the files in a directory.
func (a *archive) has(dir string, want ...string) {
	a.T.Helper()
	names, err := filepath.Glob(filepath.Join(a.Dir, dir, "*.jsonl"))
	if err != nil {
		a.T.Fatal(err)
	}
	var got []string
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			a.T.Fatal(err)
		}
		got = append(got, strings.Join(strings.Fields(strings.NewReplacer(`{"n":`, "", "}", "").Replace(string(text))), " "))
	}
	if !slices.Equal(got, want) {
		a.T.Fatalf("the files have %q, want %q", got, want)
	}
}

func rename(t *testing.T, from, to string) {
	t.Helper()
	if err := os.Rename(from, to); err != nil {
		t.Fatal(err)
	}
}

func TestBatchesShareAFileUntilTheRunStops(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	a.crashWith(2)
	a.has("out")
	a.Succeeds("doctor")
	stop := a.Start()
	a.add()
	a.awaitSink(3)
	a.Tells(a.Succeeds("status"), "3 of them wait for its next commit")
	if code, log := stop(); code != 0 {
		t.Fatalf("exit %d\n%s", code, log)
	}
	a.has("out", "1 2 3")
	a.Succeeds("replay", "--verify")
}

func TestRowsOfAQuietSourceAreReleasedInTime(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	a.crashWith(2)
	a.Replace("'1h'", "'50ms'")
	a.Start()
	a.awaitSink(0)
	a.add()
	a.awaitSink(0)
	a.has("out", "1 2", "3")
}

func TestASinkThatIsNoLongerPacedFirstGetsTheRowsThatWait(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	a.crashWith(2)
	a.Replace(", commit_every = '1h'", "")
	a.add()
	a.Run(0)
	a.has("out", "1 2", "3")
}

func TestAnEditOfASinkIsRefusedWhileItsRowsWait(t *testing.T) {
	t.Parallel()
	const sinkStatement = "CREATE TABLE archive"
	const accepted = "SET migration.name = 'edit'; SET migration.accept = 'true';\n"
	for name, edit := range map[string][2]string{
		"removed": {sinkStatement, "-- " + sinkStatement},
		"renamed": {sinkStatement, accepted + sinkStatement + "_2"},
		"altered": {"SELECT n FROM numbers;", "SELECT n AS m FROM numbers;" + accepted},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := newArchive(t)
			a.crashWith(2)
			a.Replace(edit[0], edit[1])
			a.HaltsWith(batch.CodePlanChanged).Says("sink archive", "2 committed rows", "run the previous version")
			a.Tells(a.ExitsWith(2, "migrate"), "2 committed rows")
			a.Replace(edit[1], edit[0])
			a.Run(0)
			a.has("out", "1 2")
			a.Replace(edit[0], edit[1])
			a.Run(0)
		})
	}
}

func TestAnotherEditKeepsTheRowsThatWait(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	a.crashWith(2)
	a.Add("CREATE MATERIALIZED VIEW largest AS SELECT max(n) AS n FROM numbers;")
	a.Succeeds("migrate")
	a.add()
	a.Run(0)
	a.has("out", "1 2 3")
}

func TestAReloadThatAltersASinkWritesItsRowsFirst(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	stop := a.Start()
	a.add()
	a.awaitSink(1)
	a.Replace("SELECT n FROM", "SELECT n * 10 AS n FROM")
	a.Add("SET migration.name = 'edit'; SET migration.accept = 'true';")
	a.Succeeds("reload")
	a.add()
	a.awaitSink(1)
	stop()
	a.has("out", "1", "20")
}

func TestAReloadDoesNotRemoveASinkThatCannotWriteItsRows(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	stop := a.Start()
	a.add()
	a.awaitSink(1)
	a.Add("CREATE MATERIALIZED VIEW smallest AS SELECT min(n) AS n FROM numbers;")
	a.Succeeds("reload")
	a.has("out") // a reload that leaves the sink alone does not wait for it

	out := filepath.Join(a.Dir, "out")
	rename(t, out, out+".away")
	a.Put("out", "a file in place of the directory")
	a.Replace("CREATE TABLE archive", "-- CREATE TABLE archive")
	a.Add("CREATE MATERIALIZED VIEW largest AS SELECT max(n) AS n FROM numbers;")
	a.Tells(a.ExitsWith(2, "reload"), "1 committed row")
	a.Removes(out)
	rename(t, out+".away", out)
	a.Await("ready", func(st *server.Status) bool { return st.Ready })
	stop()
	a.has("out", "1")
}

func TestAResetDoesNotWriteTheRowsThatWaitInAnotherFormat(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	a.crashWith(2)
	a.Replace("dir = 'out', format = 'json'", "dir = 'other', format = 'csv'")
	a.Tells(a.Must(1, "sinks", "reset", "archive", "--yes"), "run the previous version")
}

func TestAResetKeepsTheRowsThatWaitIfTheDestinationHasAnotherHistory(t *testing.T) {
	t.Parallel()
	a, other := newArchive(t), newArchive(t)
	a.crashWith(1)
	other.added = 6
	other.Replace("'1h'", "'0s'")
	for range 3 {
		other.add()
		other.Run(0)
	}
	a.Replace("dir = 'out'", "dir = '"+filepath.Join(other.Dir, "out")+"'")
	a.HaltsWith(batch.CodeSinkAhead).Follow("sinks reset")
	other.has("out", "7", "8", "9", "1")
}

func TestAReplayIntoANewStoreKeepsTheRowsThatWait(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	a.crashWith(2)
	into := t.TempDir()
	a.Succeeds("replay", "--into", into)
	a.Data = into
	a.Run(0)
	a.has("out", "1 2")
}

func TestAResetDeliversTheRowsThatWait(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	a.add()
	a.Run(0)
	a.crashWith(2)
	a.Replace("dir = 'out'", "dir = 'other'")
	a.HaltsWith(batch.CodeSinkBehind).Follow("sinks reset")
	a.Does("sinks reset", "archive", "--yes") // a repetition writes nothing twice
	a.add()
	a.Run(0)
	a.has("out", "1")
	a.has("other", "2 3", "4")
}

func TestSavepointsKeepTheRowsThatWait(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	a.crashWith(2)
	a.Does("savepoint create", "--name", "two")
	a.Removes(a.Store())
	a.Does("savepoint restore", "two")
	a.Run(0)
	a.has("out", "1 2")

	a.crashWith(2)
	a.Does("savepoint restore", "two", "--to-txid", fmt.Sprint(a.CommittedTxid()), "--replace")
	a.Run(0)
	a.has("out", "1 2", "3 4")
}

func TestAStandbyWritesTheRowsThatWaitedInTheLeader(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	a := &archive{Job: e2e.NewJob(t, b, `pipeline: archive
connections: {kafka: {brokers: BROKERS}}
ledger: {kafka: {lease: 6s}}
sources: {in: {file: {paths: ["in-*.jsonl"]}, decode: json, types: {n: int}}}
sinks: {archive: {from: in, fields: [n], file: {dir: out, commit_every: 1h}}}
`)}
	a.crashWith(2)
	a.Job = a.Elsewhere()
	a.add()
	a.Run(0)
	a.has("out", "1 2 3")
}

func TestPartitionedFilesAreReadBackWithTheirValues(t *testing.T) {
	t.Parallel()
	for _, format := range []string{"parquet", "csv"} {
		j := e2e.SQLJob(t, `CREATE TABLE sales (city text, n int) WITH (connector = 'file', paths = 'in.jsonl', format = 'json');
CREATE TABLE lake WITH (connector = 'file', dir = 'out', format = '`+format+`', partition_by = 'city') AS SELECT * FROM sales;`)
		j.Put("in.jsonl", e2e.Lines(`{"city":"../../a/b","n":1}`, `{"city":"50% é+=","n":2}`, `{"city":null,"n":3}`, `{"city":"007","n":4}`))
		j.Run(0)
		reader := e2e.SQLJob(t, `CREATE TABLE lake (city text, n int) WITH (connector = 'file', format = '`+format+`',
  paths = '`+filepath.Join(j.Dir, "out")+`/city=*/*');
CREATE MATERIALIZED VIEW cities AS SELECT n, max(coalesce(city, 'null')) AS city FROM lake GROUP BY n;`)
		reader.Run(0)
		reader.Holds("cities", "1,../../a/b", "2,50% é+=", "3,null", "4,007")
		if _, err := os.Stat(filepath.Join(j.Dir, "out", "city=007")); err != nil {
			t.Error(err)
		}
		j.Replace("partition_by = 'city'", "partition_by = 'town'")
		j.Tells(j.ExitsWith(2, "validate"), "does not write town")
		j.Replace("'town'", "'city, city'")
		j.Tells(j.ExitsWith(2, "validate"), "city is listed twice")
		j.Replace("'city, city') AS SELECT *", "'_city') AS SELECT n, city AS _city")
		j.Tells(j.ExitsWith(2, "validate"), "readers skip a directory for _city")
	}
}

// pacedMemory is a target whose sink is paced, and takes no stream.
type pacedMemory struct {
	*sinktest.Memory
	pace *sink.Pace
}

func (pacedMemory) Describe() string { return "memory" }

func (pacedMemory) Encode(line string, r *sink.Record) error {
	r.Value = []byte(line)
	return nil
}

func (m pacedMemory) Open(string, string, emitter.Env) (sink.Sink, error) {
	opened, err := m.Memory.Open()
	return pacedSink{opened, *m.pace}, err
}

type pacedSink struct {
	sink.Sink
	pace sink.Pace
}

func (s pacedSink) Pace() sink.Pace { return s.pace }

// copying returns a job that copies n lines to a paced sink in batches of ten, and a check that it has each once, in order.
func copying(t *testing.T, n int, to pacedMemory) (_ *e2e.Job, check func()) {
	var lines []string
	for i := range n {
		lines = append(lines, fmt.Sprintf("%04d", i))
	}
	input := filepath.Join(t.TempDir(), "lines.txt")
	if err := os.WriteFile(input, []byte(e2e.Lines(lines...)), 0o600); err != nil {
		t.Fatal(err)
	}
	p := engine.New("copying", engine.WithBatching(engine.Batching{MaxRecords: 10}))
	engine.To(engine.From(p, "lines", file.Paths(input), codec.String()), "copy", to)
	return e2e.GoJob(t, p), func() {
		t.Helper()
		records, _ := to.Records(t.Context())
		var got []string
		for _, r := range records {
			got = append(got, string(r.Value))
		}
		if !slices.Equal(got, lines) {
			t.Fatalf("the destination has %d lines, which differ from the %d of the input", len(got), n)
		}
	}
}

func TestReleasesAreExactDespiteFailedCallsAndLostAnswers(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	lostCommits := 0
	to := pacedMemory{new(sinktest.Memory), &sink.Pace{Every: time.Hour, Bytes: 200}}
	to.Fault = func(op string, done bool) error {
		if random.IntN(12) > 0 {
			return nil
		}
		if op == "commit" && done {
			lostCommits++
		}
		return errors.New("a fault")
	}
	j, check := copying(t, 2000, to)
	j.Run(0)
	check()
	if lostCommits == 0 {
		t.Error("no answer to a commit was lost")
	}
}

func TestBatchesContinueInAnOutageUntilTheOutboxIsFull(t *testing.T) {
	t.Parallel()
	var isDown atomic.Bool
	isDown.Store(true)
	to := pacedMemory{new(sinktest.Memory), &sink.Pace{Every: time.Hour, Bytes: 200}}
	to.Fault = func(op string, _ bool) error {
		if op == "prepare" && isDown.Load() {
			return errors.New("the lake is down")
		}
		return nil
	}
	j, check := copying(t, 200, to)
	stop := j.Start()
	j.Await("a full outbox", func(st *server.Status) bool {
		return !st.Ready && strings.Contains(fmt.Sprint(st.Reasons), "the lake is down") && st.Sinks[0].Waiting == 80
	})
	code, log := stop()
	if code == 0 {
		t.Errorf("a run that leaves rows unwritten succeeds:\n%s", log)
	}
	isDown.Store(false)
	to.pace.Layout = "other columns"
	j.HaltsWith(batch.CodePlanChanged).Says("sink copy", "run the previous version")
	to.pace.Layout = ""
	j.Run(0)
	check()
}

func TestAPermanentFailureOfAReleaseStopsAQuietRunAndLosesNothing(t *testing.T) {
	t.Parallel()
	to := pacedMemory{new(sinktest.Memory), &sink.Pace{Every: time.Millisecond}}
	to.Fault = func(op string, _ bool) error {
		if op != "prepare" {
			return nil
		}
		return batch.NewError(batch.Permanent, batch.CodeConfiguration, "", errors.New("the table is missing"), "create it")
	}
	j, check := copying(t, 5, to)
	j.FailsWith(batch.CodeConfiguration, j.RunArgs()...).Says("sink copy", "the table is missing")
	to.Fault = nil
	to.pace.Layout = "other columns"
	j.Tells(j.ExitsWith(2, "migrate", "--rebuild", "all"), "5 committed rows")
	to.pace.Layout = ""
	j.Run(0)
	check()
}
