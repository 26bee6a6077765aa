//go:build realkafka && realsql && realredis

package remedies

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/client/redisdb"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/savepoint"
	"github.com/tridentd/tridentd/server"
	"github.com/tridentd/tridentd/sink/sqlsink"
	"github.com/tridentd/tridentd/state/redisstate"
	"github.com/tridentd/tridentd/state/sqlstate"
)

// site runs the processes of a service, and is the HTTP server that they ask.
type site struct {
	service
	t       *testing.T
	ctx     context.Context
	data    string
	db      *sql.DB
	answers sync.Map // the accounts of each payment
	traps   sync.Map // by step: a channel that is closed when a process gets there, where it then waits
}

func newSite(t *testing.T, of service) *site {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	t.Cleanup(cancel)
	s := &site{service: of, t: t, ctx: ctx, data: t.TempDir()}
	web := httptest.NewServer(s)
	t.Cleanup(web.Close)
	broker := testenv.Kafka(t)
	s.Name = testenv.Unique("pay")
	s.Server = web.URL
	s.Postgres = testenv.Postgres(t).Database(t)
	s.Redis = "redis://" + testenv.Redis(t).Addr
	s.Brokers = broker.Brokers()
	s.Payments = broker.Topic(t, "payments", 1, nil)
	s.Approved = broker.Topic(t, "approved", partitions, nil)
	s.Totals = broker.Topic(t, "totals", partitions, nil)
	var err error
	s.db, err = sql.Open("pgx", s.Postgres)
	check(t, err)
	t.Cleanup(func() { check(t, s.db.Close()) })
	return s
}

const partitions = 2 // of the sinks' topics

func (s *site) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name := path.Base(r.URL.Path)
	if answer, ok := s.answers.Load(name); ok {
		fmt.Fprint(w, answer)
	}
	if reached, ok := s.traps.LoadAndDelete(name); ok {
		close(reached.(chan struct{}))
		<-r.Context().Done()
	}
}

func (s *site) produce(r *kgo.Record) {
	client, err := kgo.NewClient(kgo.SeedBrokers(s.Brokers...), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	check(s.t, err)
	defer client.Close()
	check(s.t, client.ProduceSync(s.ctx, r).FirstErr())
}

func (s *site) pay(id, accounts string) {
	s.answers.Store(id, accounts)
	s.produce(&kgo.Record{Topic: s.Payments, Value: []byte(id)})
}

type process struct {
	*exec.Cmd
	out  bytes.Buffer
	done chan struct{}
}

func (s *site) start(args ...string) *process {
	settings, err := json.Marshal(s.service)
	check(s.t, err)
	p := &process{Cmd: exec.CommandContext(s.ctx, os.Args[0], args...), done: make(chan struct{})}
	p.Env = append(os.Environ(), serviceVar+"="+string(settings))
	p.Stdout, p.Stderr = &p.out, &p.out
	check(s.t, p.Start())
	go func() {
		defer close(p.done)
		_ = p.Wait() // ProcessState has the result
	}()
	s.t.Cleanup(func() { <-p.done })
	return p
}

func (s *site) exits(p *process, status int) string {
	s.t.Helper()
	<-p.done
	if p.ProcessState.ExitCode() != status {
		s.t.Fatalf("%s: %s, want %d\n%s", p.Args[1:], p.ProcessState, status, &p.out)
	}
	return p.out.String()
}

// runIn returns the arguments of a run, which waits for the lock of a process that was killed.
func (s *site) runIn(data string) []string {
	args := []string{"run", "--until", "caught-up", "--listen", "127.0.0.1:0", "--data", data}
	if s.Journal {
		args = append(args, "--standby")
	}
	return args
}

// startUntil starts a process, and returns when it waits at a step.
func (s *site) startUntil(step string, args ...string) *process {
	s.t.Helper()
	reached := make(chan struct{})
	s.traps.Store(step, reached)
	p := s.start(args...)
	select {
	case <-reached:
	case <-p.done:
		s.t.Fatalf("%s has ended before the step %s\n%s", args, step, &p.out)
	}
	return p
}

func (s *site) kill(p *process) {
	check(s.t, p.Process.Kill())
	<-p.done
}

// awaitRecorded waits until the running process has recorded n batches that have not committed.
func (s *site) awaitRecorded(n int) {
	client, err := server.Dial(filepath.Join(s.data, s.Name))
	check(s.t, err)
	defer client.Close()
	for {
		copies, remove, err := savepoint.MakeCopies(filepath.Join(s.data, s.Name))
		check(s.t, err)
		dir := filepath.Join(copies, "store")
		_, err = client.Checkpoint(s.ctx, dir)
		check(s.t, err)
		db, err := pebblestate.Open(s.ctx, pebblestate.Options{Dir: dir, ReadOnly: true})
		check(s.t, err)
		snap, err := db.Store().Load(s.ctx)
		check(s.t, errors.Join(err, db.Close(), remove()))
		if len(snap.Recorded) >= n {
			return
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// deliverUntil commits one payment, and returns a run that waits at a step of the second. A third follows.
func (s *site) deliverUntil(step string) *process {
	s.pay("1", "a b")
	s.exits(s.start(s.runIn(s.data)...), 0)
	s.produce(&kgo.Record{Topic: s.Totals, Key: []byte("other"), Value: []byte(`{"k":"other","n":9}`)})
	s.pay("2", "a ghost")
	s.pay("3", "early")
	p := s.startUntil(step, s.runIn(s.data)...)
	if !s.Cluster { // where a small batch waits for the previous commit
		s.awaitRecorded(2)
	}
	s.answers.Store("3", "d")
	return p
}

var advice = regexp.MustCompile("run `\\S+ (keep-output[^`]*)`")

// remedyOf returns the command that a run advises when it stops.
func (s *site) remedyOf(p *process) []string {
	s.t.Helper()
	out := s.exits(p, 4)
	says(s.t, out, "sink_differs", "sink approved", "keep-output")
	return append(strings.Fields(advice.FindStringSubmatch(out)[1]), "--yes", "--delete")
}

// read returns the committed records of a topic, and the last one of each key that has no tombstone.
func (s *site) read(topic string) (all, compacted []string) {
	for partition := range int32(partitions) { // a record without a key marks the end
		s.produce(&kgo.Record{Topic: topic, Partition: partition})
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(s.Brokers...), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	check(s.t, err)
	defer client.Close()
	last := map[string]string{}
	for ended := 0; ended < partitions; {
		fetches := client.PollFetches(s.ctx)
		check(s.t, fetches.Err())
		for r := range fetches.RecordsAll() {
			if time.Since(r.Timestamp).Abs() > time.Hour {
				s.t.Errorf("key %s has the timestamp %s", r.Key, r.Timestamp)
			}
			switch {
			case r.Key == nil:
				ended++
			case r.Value == nil:
				delete(last, string(r.Key))
			default:
				var v row
				check(s.t, json.Unmarshal(r.Value, &v))
				all = append(all, v.K)
				last[string(r.Key)] = fmt.Sprint(v.K, v.N)
			}
		}
	}
	return all, slices.Collect(maps.Values(last))
}

// finish follows a remedy, runs the pipeline in a data directory, and checks all targets.
func (s *site) finish(remedy []string, data, audit, totals string) {
	t := s.t
	t.Helper()
	says(t, s.exits(s.start(remedy...), 0), "sink approved keeps", s.Payments, "offsets 1 to 1")
	s.exits(s.start(s.runIn(data)...), 0)

	approved, _ := s.read(s.Approved)
	equal(t, "approved", approved, "a a b d ghost")
	selects(t, s.db, "SELECT k FROM audit", audit)
	selects(t, s.db, "SELECT k || n FROM totals", totals)
	selects(t, s.db, "SELECT k || count FROM counts", totals)
	_, compacted := s.read(s.Totals)
	equal(t, "the topic", compacted, totals+" other9")
	equal(t, "the hash", s.hash(), totals)
	says(t, s.exits(s.start("replay", "--verify", "--data", data), 0), "final state equal", "sinks have kept the output")
}

func (s *site) hash() (rows []string) {
	db, err := redisdb.Open(s.Redis, "")
	check(s.t, err)
	defer db.Close()
	replies, err := db.Do(s.ctx, redisdb.Command{"HGETALL", s.Name})
	check(s.t, err)
	for pair := range slices.Chunk(replies[0].([]redisdb.Reply), 2) {
		rows = append(rows, fmt.Sprintf("%s%s", pair[0], pair[1]))
	}
	return rows
}

// killAtEachStep interrupts a remedy again and again, each time a step later.
func (s *site) killAtEachStep(remedy []string) {
	for _, step := range []string{"claimed", "between-sinks", "before-state", "after-state", "closing"} {
		s.kill(s.startUntil(step, remedy...))
	}
}

func TestRemedyForSinkDiffersAfterKafkasCommit(t *testing.T) {
	s := newSite(t, service{})
	s.kill(s.deliverUntil("first-commit"))
	s.answers.Store("2", "b c")
	s.finish(s.remedyOf(s.start(s.runIn(s.data)...)), s.data, "a b b c d", "a1 b2 c1 d1")
}

func TestRemedyForSinkDiffersWithoutOutput(t *testing.T) {
	s := newSite(t, service{})
	s.kill(s.deliverUntil("last-commit"))
	s.answers.Store("2", "")
	remedy := s.remedyOf(s.start(s.runIn(s.data)...))
	s.killAtEachStep(remedy)
	s.finish(remedy, s.data, "a a b d ghost", "a1 b1 d1")
}

// A refill must recognize each key as the table stores it, or it would delete the row that it has just written.
func TestRefillOfTypedKeys(t *testing.T) {
	s := newSite(t, service{})
	_, err := s.db.ExecContext(s.ctx, `CREATE TYPE account AS ENUM ('a', 'b', 'ghost');
		CREATE TABLE typed (k account, id uuid, raw bytea, at timestamp, rate numeric(6, 3), n bigint, serial serial,
			PRIMARY KEY (k, id, raw, at, rate))`)
	check(t, err)
	l := divergedSQL(t, fmt.Sprintf(`SET timezone = 'Asia/Tokyo';
		CREATE VIEW counts AS SELECT answer(value) AS k, count(*) AS n FROM lines GROUP BY 1;
		CREATE TABLE typed WITH (connector = 'postgres', url = '%s', table = 'typed', key = 'k, id, raw, at, rate') AS
			SELECT k, upper(md5(k)) AS id, decode(md5(k), 'hex') AS raw, timestamptz '2024-01-01 00:00Z' AS at,
				1.5 AS rate, n FROM counts;
		CREATE TABLE topic WITH (connector = 'kafka', brokers = '%s', topic = '%s', key = 'k') AS SELECT * FROM counts;`,
		s.Postgres, s.Brokers[0], s.Totals))
	var serial string // writes that are rolled back use up numbers too
	check(t, s.db.QueryRowContext(s.ctx, "SELECT serial FROM typed WHERE k = 'a'").Scan(&serial))
	l.refusesToDelete(`sink typed would lose the rows with these keys: "ghost, `)
	equal(t, "refilled", l.followRemedy(admin.KeepOptions{Delete: true}).Refilled, "topic totals typed")
	selects(t, s.db, "SELECT concat(k, n, '/', serial) FROM typed", "a1/"+serial)
	l.finish()
	selects(t, s.db, "SELECT concat(k, n, '/', extract(hour FROM at)) FROM typed", "a1/9 b1/9")
	_, compacted := s.read(s.Totals)
	equal(t, "the topic", compacted, "a1 b1")
}

func TestRowsOfAHashAndATableNeedADecision(t *testing.T) {
	s := newSite(t, service{})
	l := newLocal(t, func(_ *local, keys engine.Stream[string]) {
		totals := counted(keys, "counts")
		engine.UpsertTo(totals, "hash", redisstate.Rows[row](redisstate.Redis(s.Redis).Key(s.Name), "k"))
		engine.UpsertTo(totals, "table", sqlsink.Postgres[row](s.Postgres, "totals", "k", "n").Key("k").CreateTable())
	})
	l.diverge("a", "a", "b")
	l.followRemedy(admin.KeepOptions{}) // there is no row to delete

	l.answers["2"] = "a ghost"
	l.crash()
	l.answers["2"] = "b"
	l.refusesToDelete(`sink hash would lose the rows with these keys: "ghost"; sink table`)
	equal(t, "the hash", s.hash(), "a2 ghost1")
	selects(t, s.db, "SELECT k || n FROM totals", "a2 ghost1")

	l.followRemedy(admin.KeepOptions{Delete: true})
	l.finish()
	equal(t, "the hash", s.hash(), "a1 b1")
	selects(t, s.db, "SELECT k || n FROM totals", "a1 b1")
}

func TestLargeHashIsRewrittenInPieces(t *testing.T) {
	s := newSite(t, service{})
	l := newLocal(t, func(_ *local, keys engine.Stream[string]) {
		engine.UpsertTo(counted(keys, "counts"), "hash", redisstate.Rows[row](redisstate.Redis(s.Redis).Key(s.Name), "k"))
	})
	keys := manyKeys()
	l.diverge(strings.Join(keys, " "), keys[0]+" ghost", "b")
	l.followRemedy(admin.KeepOptions{NoDelete: true})

	db, err := redisdb.Open(s.Redis, "")
	check(t, err)
	defer db.Close()
	_, err = db.Do(s.ctx, redisdb.Command{"HDEL", s.Name, "ghost"}, // as internal/runtime/deliver/README.md says
		redisdb.Command{"HINCRBY", "{" + s.Name + "}:tridentd:progress", "rows", "-1"})
	check(t, err)
	check(t, l.run())
	rows := slices.Sorted(slices.Values(s.hash()))
	if !slices.EqualFunc(rows, append(keys, "b"), func(entry, key string) bool { return entry == key+"1" }) {
		t.Errorf("the %d entries are not the committed rows", len(rows))
	}
}

func TestNoTombstoneForAKeyOfAnotherProducer(t *testing.T) {
	s := newSite(t, service{})
	l := newLocal(t, func(_ *local, keys engine.Stream[string]) {
		topic := kafka.JSON(kafka.New(s.Brokers...), s.Totals, func(r row) string { return r.K })
		engine.UpsertTo(counted(keys, "counts"), "shared", topic) // the name must differ between tests that share the broker
	})
	l.diverge("a", "ghost taken", "b")
	client, err := kgo.NewClient(kgo.SeedBrokers(s.Brokers...))
	check(t, err)
	defer client.Close()
	taken := &kgo.Record{Topic: s.Totals, Key: []byte("taken"), Value: []byte(`{"k":"taken","n":9}`)}
	check(t, client.ProduceSync(s.ctx, taken).FirstErr())

	l.followRemedy(admin.KeepOptions{})
	l.finish()
	_, compacted := s.read(s.Totals)
	equal(t, "the topic", compacted, "a1 b1 taken9")
}

// A refill would write the row b again, and with it change its txid or its xmin.
func TestRetryOfAFoldWritesOnlyItsRows(t *testing.T) {
	s := newSite(t, service{})
	rate := int64(1)
	l := newLocal(t, func(_ *local, keys engine.Stream[string]) {
		fold := agg.Fold("n", func() int64 { return 0 }, func(n int64, _ string) int64 { return n + rate })
		groups := engine.GroupBy(keys, itself, "k")
		engine.Aggregate(groups, "hash", fold, redisstate.Redis(s.Redis).Key(s.Name).Values(redisstate.Opaque))
		engine.Aggregate(groups, "sums", fold, sqlstate.Postgres(s.Postgres).Table("sums").CreateTable())
	})
	l.add("0", "b")
	check(t, l.run())
	l.diverge("a", "a", "a")
	const version = "SELECT xmin::text FROM sums WHERE k = 'b'"
	var before string
	check(t, s.db.QueryRowContext(s.ctx, version).Scan(&before))

	rate = 5
	check(t, l.run())
	equal(t, "the hash", s.hash(), "a[3,6,1] b[1,1,null]")
	selects(t, s.db, "SELECT k || n FROM sums", "a6 b1")
	selects(t, s.db, version, before)
}

// The standby finds the difference, the remedy runs in its directory, and the former leader finishes the batch.
func TestRemedyForSinkDiffersOnAStandby(t *testing.T) {
	if !testenv.Full() {
		t.Skip("waits for several leases to expire; set " + testenv.FullVar + "=1")
	}
	s := newSite(t, service{Journal: true})
	leader := s.deliverUntil("last-commit")
	standby := s.start(s.runIn(t.TempDir())...)
	s.answers.Store("2", "b c")
	s.kill(leader)
	remedy := s.remedyOf(standby)
	s.killAtEachStep(remedy)
	s.finish(remedy, s.data, "a a b d ghost", "a1 b2 c1 d1")
}

// The slots deliver the sink audit after the ledger's commit, so it never sees the lost attempt.
func TestRemedyForSinkDiffersInACluster(t *testing.T) {
	if !testenv.Full() {
		t.Skip("waits for several leases to expire; set " + testenv.FullVar + "=1")
	}
	s := newSite(t, service{Cluster: true})
	s.kill(s.deliverUntil("last-commit"))
	s.answers.Store("2", "b c")
	remedy := s.remedyOf(s.start(s.runIn(t.TempDir())...))
	s.killAtEachStep(remedy)
	s.finish(remedy, s.data, "a b b c d", "a1 b2 c1 d1")
}
