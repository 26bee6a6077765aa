//go:build realsql

package delivery_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/redisdb"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/server"
)

// everywhere is a pipeline with tables in PostgreSQL, a state in Redis and a sink to Kafka, and its ledger beside the tables.
type everywhere struct {
	*e2e.Job
	tables  tables
	redis   *redisdb.DB
	brokers []string
	topic   string // also the pipeline's name, and the key in Redis
	// cuts stand before PostgreSQL and Redis.
	cuts  []*testenv.Proxy
	files int
}

// recordsPerFile make 20 batches.
const recordsPerFile = 2_000

func newEverywhere(t *testing.T) *everywhere {
	k, redis := testenv.Kafka(t), testenv.Redis(t)
	e := &everywhere{tables: newTables(t, "postgres"), brokers: k.Brokers(), topic: k.Topic(t, "out", 2, nil)}
	postgres, _, _ := strings.Cut(e.tables.db.Place, "/")
	e.cuts = []*testenv.Proxy{testenv.NewProxy(t, postgres), testenv.NewProxy(t, redis.Addr)}
	var err error
	if e.redis, err = redisdb.Open("redis://"+redis.Addr, ""); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.redis.Close)
	e.Job = e2e.NewJob(t, nil, fmt.Sprintf(`pipeline: %[1]s
connections:
  postgres: {url: "%[2]s"}
  redis: {url: "redis://%[3]s"}
  kafka: {brokers: "%[4]s"}
ledger: {postgres: {lease: 300ms}}
batch: {max_records: 100}
sources:
  in:
    file: {paths: [in-*.jsonl]}
    decode: json
    types: {file: string, n: int}
streams:
  odd: {from: in, steps: [{filter: n %% 2 == 1}]}
  files: {from: in, steps: [{group_by: file}, {aggregate: {rows: count()}}]}
  totals:
    from: in
    steps:
      - set: {k: string(n %% 10)}
      - group_by: k
      - aggregate: {rows: count(), total: sum(n)}
states:
  totals: {postgres: {table: states}}
  files: {redis: {key: %[1]s, values: opaque}}
sinks:
  odd: {from: odd, postgres: {table: odd, columns: [file, n]}}
  totals: {from: totals, postgres: {table: totals, columns: [k, rows, total], key: k}}
  topic: {from: odd, kafka: {topic: %[1]s}}
`, e.topic, testenv.Through(t, e.tables.url, e.cuts[0]), e.cuts[1].Addr, k.Addr))
	return e
}

// feed adds a file to the input. Processes that run find it whole.
func (e *everywhere) feed() {
	aside, name := e.T.TempDir(), fmt.Sprintf("in-%d.jsonl", e.files)
	input(e.T, aside, e.files, recordsPerFile)
	if err := os.Rename(filepath.Join(aside, name), filepath.Join(e.Dir, name)); err != nil {
		e.T.Fatal(err)
	}
	e.files++
}

func (e *everywhere) txid() (txid batch.Txid) {
	e.tables.row(e.T, "SELECT txid FROM tridentd_journals", &txid)
	return txid
}

// exact holds all targets against the input.
func (e *everywhere) exact() {
	t := e.T
	t.Helper()
	e.tables.holds(t, e.files, recordsPerFile)
	for f := range e.files {
		got, err := e.redis.Do(t.Context(), redisdb.Command{"HGET", e.topic, fmt.Sprint("f", f)})
		if err != nil || !strings.Contains(got[0].(string), fmt.Sprintf(",%d,", recordsPerFile)) {
			t.Errorf("Redis, file %d: %v, %v", f, got, err)
		}
	}
	values, distinct := readCommitted(t, e.brokers, e.topic), map[string]bool{}
	for _, v := range values {
		distinct[string(v)] = true
	}
	if want := e.files * recordsPerFile / 2; len(values) != want || len(distinct) != want {
		t.Errorf("the topic has %d records, %d different ones; want %d", len(values), len(distinct), want)
	}
	e.Tells(e.Elsewhere().Does("replay", "--verify"), "final state equal")
}

// startLeader starts a process, and waits until it has committed a batch behind a txid.
func startLeader(j *e2e.Job, after batch.Txid, flags ...string) *e2e.Process {
	j.T.Helper()
	p := j.Spawn(j.RunArgs(flags...)...)
	defer func() {
		if j.T.Failed() {
			j.T.Log(p.Log.String())
		}
	}()
	j.Await("a commit", func(st *server.Status) bool { return st.Committed > after })
	return p
}

// TestKillWithoutADisk kills processes by SIGKILL at random moments; the next one has the same directory, an older one, or none.
func TestKillWithoutADisk(t *testing.T) {
	t.Parallel()
	kills := 8
	if testenv.Full() {
		kills = 200
	}
	e, rng := newEverywhere(t), rand.New(rand.NewPCG(20261224, 1))
	machines := []*e2e.Job{nil, e.Elsewhere(), e.Elsewhere()}
	var last batch.Txid
	for i := range kills {
		e.feed()
		machines[0] = e.Elsewhere()
		j := machines[rng.IntN(len(machines))]
		var p *e2e.Process
		if i%4 == 3 { // while it takes the lock, or makes its directory
			p = j.Spawn(j.RunArgs("--standby")...)
			time.Sleep(time.Duration(rng.IntN(500)) * time.Millisecond)
		} else {
			p = startLeader(j, last, "--standby")
			time.Sleep(time.Duration(rng.IntN(100)) * time.Millisecond)
		}
		p.Signal(syscall.SIGKILL)
		p.Exit(e2e.Patience)
		txid := e.txid()
		if txid < last {
			t.Fatalf("kill %d: txid %d after %d", i+1, txid, last)
		}
		last = txid
	}
	e.Run(0, "--standby")
	e.exact()
	t.Logf("%d records, %d kills, %d batches", e.files*recordsPerFile, kills, e.txid())
}

// TestPausedLeaderIsFenced stops a leader by SIGSTOP beyond its lease, has a standby elsewhere take over and finish, and wakes the first: it
// changes nothing in PostgreSQL, Kafka or Redis. If it is a standby itself it leads again, from where the other ended.
func TestPausedLeaderIsFenced(t *testing.T) {
	t.Parallel()
	rounds := 2
	if testenv.Full() {
		rounds = 20
	}
	e, rng := newEverywhere(t), rand.New(rand.NewPCG(20261224, 2))
	var last batch.Txid
	for i := range rounds {
		e.feed()
		first := startLeader(e.Job, last, fmt.Sprintf("--standby=%t", i%2 == 1))
		time.Sleep(time.Duration(rng.IntN(60)) * time.Millisecond)
		first.Signal(syscall.SIGSTOP)
		e.feed()
		e.Elsewhere().Run(0, "--standby")
		last = e.txid()
		first.Signal(syscall.SIGCONT)
		want := 1
		if i%2 == 1 {
			e.Await("leading again", func(st *server.Status) bool { return st.Committed == last && st.Ready })
			first.Signal(syscall.SIGTERM)
			want = 0
		}
		if code := first.Exit(e2e.Patience); code != want || e.txid() != last {
			t.Errorf("the first process, awake: exit %d at txid %d, want %d at %d\n%s", code, e.txid(), want, last, first.Log.String())
		}
		e.Tells(first.Log.String(), "no longer holds the lock")
		e.exact()
	}
}

// TestCutsWithoutADisk cuts the connections to PostgreSQL and Redis of one process, with requests or their answers on the way.
func TestCutsWithoutADisk(t *testing.T) {
	t.Parallel()
	cuts := 12
	if testenv.Full() {
		cuts = 100
	}
	e, rng := newEverywhere(t), rand.New(rand.NewPCG(20261224, 3))
	e.feed()
	p := startLeader(e.Job, 0)
	for i := range cuts {
		last := e.txid()
		e.feed()
		e.Await("a commit", func(st *server.Status) bool { return st.Committed > last })
		time.Sleep(time.Duration(rng.IntN(30)) * time.Millisecond)
		proxy := e.cuts[i%3/2]
		swallow := []func(bool){proxy.SwallowReplies, proxy.SwallowRequests}[i%2]
		swallow(true)
		time.Sleep(50 * time.Millisecond)
		swallow(false)
		proxy.Cut()
	}
	e.AwaitNext(int64(e.files * recordsPerFile))
	p.Signal(syscall.SIGTERM)
	if code := p.Exit(e2e.Patience); code != 0 {
		t.Errorf("exit %d\n%s", code, p.Log.String())
	}
	e.exact()
	again := 0
	for _, entry := range e.Ledger() {
		again += int(entry.Attempts) - 1
	}
	t.Logf("%d cuts, %d attempts beyond the first", cuts, again)
	if again == 0 {
		t.Error("no cut has met a batch")
	}
}

// TestCommandsWithoutADisk moves a pipeline's ledger to PostgreSQL, and gives each command a directory of its own.
func TestCommandsWithoutADisk(t *testing.T) {
	t.Parallel()
	const local = `pipeline: words
savepoints: {to: saved}
sources: {in: {file: {paths: [in-*.txt]}, decode: string}}
streams: {counts: {from: in, steps: [{group_by: value}, {aggregate: {n: count()}}]}}
`
	text := local + `ledger: {postgres: {url: "` + testenv.PostgresWithoutSlots(t).Database(t) + `"}}` + "\n"
	j := e2e.NewJob(t, nil, local)
	j.Put("in-1.txt", "a\n")
	j.Run(0)
	j.Rewrite(nil, text)
	j.Tells(j.Run(0), "the data directory is copied to the journal")
	j.Elsewhere().Does("savepoint create", "--name", "one")

	j.Put("in-2.txt", "b\n")
	leader := j.Elsewhere()
	stop := leader.Start()
	leader.AwaitNext(2)
	j.Holds("counts", "a,1", "b,1")
	j.Refused(1, "the lock is held by process", "--standby")
	if code, log := stop(); code != 0 {
		t.Fatal(log)
	}
	j.Tells(j.Elsewhere().Does("doctor"), "holds txid 2")

	j.Elsewhere().Does("savepoint restore", "one", "--replace")
	leader.Holds("counts", "a,1")
	j.Rewrite(nil, strings.Replace(text, "counts", "words", 1))
	j.Elsewhere().Does("migrate", "--rename", "counts=words")
	j.Run(0)
	j.Elsewhere().Holds("words", "a,1", "b,1")

	j.Rewrite(nil, strings.Replace(local, "counts", "words", 1))
	j.Run(0)
	j.Rewrite(nil, strings.Replace(text, "counts", "words", 1))
	j.Refused(4, "it was changed without the journal", "move the directory away")
}

// TestRedisFallsBack has Redis lose something between two batches, without a call that fails, and changes the form of its values.
func TestRedisFallsBack(t *testing.T) {
	t.Parallel()
	url, key, b := "redis://"+testenv.Redis(t).Addr, testenv.Unique("counts"), e2e.FakeBrokers(t)
	db, err := redisdb.Open(url, "")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	do := func(command ...string) string {
		t.Helper()
		replies, err := db.Do(t.Context(), command)
		if err != nil {
			t.Fatal(err)
		}
		return fmt.Sprint(replies[0])
	}
	b.Topic("t", 1)
	text := `pipeline: p
sources: {in: {kafka: {brokers: BROKERS, topics: [t]}, decode: string}}
streams: {counts: {from: in, steps: [{group_by: value}, {aggregate: {n: count()}}]}}
states: {counts: {redis: {url: "` + url + `", key: ` + key + `, values: plain}}}
`
	j, progress := e2e.NewJob(t, b, text), "{"+key+"}:tridentd:progress"
	stop := j.Start()
	var sent int64
	after := func(value, want string) {
		t.Helper()
		b.Produce("t", value)
		sent++
		j.AwaitNext(sent)
		if do("HMGET", key, "a", "b") != want {
			t.Fatalf("record %d: %s, want %s", sent, do("HMGET", key, "a", "b"), want)
		}
	}
	after("a", "[1 <nil>]")
	rows, at := do("DUMP", key), do("DUMP", progress)
	after("a", "[2 <nil>]")
	do("RESTORE", key, "0", rows, "REPLACE")
	do("RESTORE", progress, "0", at, "REPLACE")
	after("b", "[2 1]")
	do("DEL", progress)
	after("b", "[2 2]")
	do("HDEL", key, "a")
	after("b", "[2 3]")
	do("DEL", key)
	after("b", "[2 4]")
	stop()
	j.Rewrite(b, strings.Replace(text, "plain", "transactional", 1))
	j.Start()
	after("b", "[[6,2] [7,5]]")
	if left := do("KEYS", "{"+key+"}*"); left != "["+progress+"]" {
		t.Errorf("beside the rows lie %s", left)
	}
}

func TestRolloutWithTheLedgerInPostgreSQL(t *testing.T) {
	t.Parallel()
	j := e2e.NewJob(t, nil, e2e.CountingFile(fmt.Sprintf(`ledger: {postgres: {url: "%s", lease: 60s}}`, newTables(t, "postgres").url)))
	e2e.CheckRollout(j)
}
