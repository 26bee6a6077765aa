//go:build realsql

package delivery_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/blob/s3test"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/client/redisdb"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/filesink"
	"github.com/tridentd/tridentd/sink/kafkasink"
)

// slowDestination is a destination that takes the rows of the stream "in" at the speed of slowLoad.
type slowDestination struct {
	yaml    string          // the part of the pipeline that writes to it
	arrived func() int64    // how many rows it has begun to take
	keys    func() []string // of the rows that its readers see
}

// counted declares the state "counts", which has a row for each key.
const counted = "streams: {counts: {from: in, steps: [{group_by: [k]}, {aggregate: {n: count()}}]}}\n"

func slowKeys() []string {
	rows, _ := slowLoad()
	keys := make([]string, rows)
	for i := range keys {
		keys[i] = fmt.Sprintf("%s%05d", rowMark, i)
	}
	return keys
}

func slowRecords() []string {
	records := slowKeys()
	for i, key := range records {
		records[i] = `{"k":"` + key + `"}`
	}
	return records
}

func toService(t *testing.T, settings string) slowDestination {
	s := newSlowService(t)
	yaml := fmt.Sprintf("sinks: {out: {from: in, http: {url: %q%s}}}", s.url, settings)
	return slowDestination{yaml, s.passed.Load, s.taken}
}

// toTable returns the destination for a table counts with a slow trigger. yaml has a verb for the table's settings.
func toTable(t *testing.T, kind, yaml string) slowDestination {
	w := tablesOf[kind](t)
	t.Cleanup(func() { w.db.Close() })
	_, perRow := slowLoad()
	const rowsPerSleep = 50
	meter := filepath.Join(t.TempDir(), "meter")
	trigger := "CREATE TRIGGER slow BEFORE INSERT ON counts BEGIN SELECT take_time(" + sqldb.Literal(meter) + "); END"
	if kind == "postgres" {
		trigger = fmt.Sprintf(`CREATE SEQUENCE arrived; CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS
			$$BEGIN IF nextval('arrived') %% %d = 0 THEN PERFORM pg_sleep(%f); END IF; RETURN NEW; END$$;
			CREATE TRIGGER slow BEFORE INSERT ON counts FOR EACH ROW EXECUTE FUNCTION slow()`,
			rowsPerSleep, (rowsPerSleep * perRow).Seconds())
	}
	const create = "CREATE TABLE counts (k text NOT NULL PRIMARY KEY, n bigint);"
	if _, err := w.db.ExecContext(t.Context(), create+trigger); err != nil {
		t.Fatal(err)
	}
	d := slowDestination{yaml: fmt.Sprintf(yaml, w.settings+"table: counts")}
	d.arrived = func() (rows int64) {
		if kind == "postgres" {
			w.row(t, "SELECT last_value FROM arrived", &rows)
		} else if info, err := os.Stat(meter); err == nil {
			rows = info.Size()
		}
		return rows
	}
	d.keys = func() []string {
		keys, err := sqldb.Texts(w.db.QueryContext(t.Context(), "SELECT k FROM counts"))
		if err != nil {
			t.Fatal(err)
		}
		return keys
	}
	return d
}

// toHash returns the destination for a hash in Redis. yaml has verbs for its URL and its name.
func toHash(t *testing.T, yaml string) slowDestination {
	address := testenv.Redis(t).Addr
	hash := testenv.Unique("slow")
	rows := new(bottleneck)
	keys := func() (all []string) {
		db, err := redisdb.Open("redis://"+address, "")
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		replies, err := db.Do(t.Context(), redisdb.Command{"HKEYS", hash})
		if err != nil {
			t.Fatal(err)
		}
		for _, field := range replies[0].([]redisdb.Reply) {
			all = append(all, fmt.Sprintf("%s", field))
		}
		return all
	}
	return slowDestination{fmt.Sprintf(yaml, "redis://"+rows.proxy(t, address), hash), rows.passed.Load, keys}
}

var keyPattern = regexp.MustCompile(rowMark + `\d+`)

func toTopic(t *testing.T) slowDestination {
	rows := new(bottleneck)
	b := e2e.FakeBrokers(t, kfake.ListenFn(func(string, string) (net.Listener, error) { return rows.listen(t), nil }))
	b.Topic("out", 1)
	allowLongTransactions(t, b)
	yaml := fmt.Sprintf("connections: {kafka: {brokers: [%q]}}\nsinks: {out: {from: in, kafka: {topic: out}}}", b.Addrs[0])
	keys := func() []string { return keyPattern.FindAllString(strings.Join(b.CommittedValues("out"), " "), -1) }
	return slowDestination{yaml, rows.passed.Load, keys}
}

// allowLongTransactions is the first to use the sink's transactional ID. Unlike Kafka, kfake keeps the first timeout of an
// ID, and would abort each retry as early as the first attempt. The sink still ends an attempt at its own timeout.
func allowLongTransactions(t *testing.T, b *e2e.Brokers) {
	id := kgo.TransactionalID(kafkasink.TransactionalID("slow", "out"))
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addrs...), id, kgo.TransactionTimeout(15*time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if _, _, err := client.ProducerID(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func toBucket(t *testing.T, s3 *s3test.Server) slowDestination {
	rows := new(bottleneck)
	slow := &httptest.Server{Listener: rows.listen(t), Config: &http.Server{Handler: s3}}
	slow.Start()
	t.Cleanup(slow.Close)
	place := strings.Replace(s3.Place(s3test.Bucket, "slow"), s3.URL, slow.URL, 1)
	keys := func() (all []string) {
		for name, content := range s3.Objects() {
			if !strings.Contains(name, ".tridentd") {
				all = append(all, keyPattern.FindAllString(string(content), -1)...)
			}
		}
		return all
	}
	return slowDestination{fmt.Sprintf("sinks: {out: {from: in, file: {dir: %q, commit_every: 0s}}}", place), rows.passed.Load, keys}
}

// untilCaughtUp returns a function that starts a bounded run of a job.
func untilCaughtUp(j *e2e.Job) func() *e2e.Process {
	return func() *e2e.Process { return j.Spawn(j.RunArgs("--until", "caught-up")...) }
}

// drainWithAKill starts a bounded run, kills it on the way, and finishes it. Each key must then be there once.
func drainWithAKill(t *testing.T, start func() *e2e.Process, d slowDestination) {
	rows, perRow := slowLoad()
	p := start()
	deadline := time.After(2 * e2e.Patience)
	for ended := false; d.arrived() < int64(rows/5); {
		if ended {
			t.Fatalf("only %d rows have arrived\n%s", d.arrived(), p.Log.String())
		}
		select {
		case <-p.Done:
			ended = true
		case <-deadline:
			ended = true
		case <-time.After(10 * time.Millisecond):
		}
	}
	_ = p.Cmd.Process.Kill() // in the short form of the test, it may have finished
	<-p.Done
	p = start()
	if code := p.Exit(2*e2e.Patience + 10*time.Duration(rows)*perRow); code != 0 {
		t.Fatalf("exit %d\n%s", code, p.Log.String())
	}
	if got := slices.Sorted(slices.Values(d.keys())); !slices.Equal(got, slowKeys()) {
		t.Errorf("the destination has %d rows with %d keys, want %d", len(got), len(slices.Compact(got)), rows)
	}
	for line := range strings.Lines(p.Log.String()) {
		isOfKafka := strings.Contains(line, "transaction_timeout") // only a timeout gives a transaction more time
		if !isOfKafka && strings.Contains(line, "code=timeout") || strings.Contains(line, "504 Gateway") {
			t.Fatalf("a batch has timed out\n%s", p.Log.String())
		}
	}
}

const (
	fromFile   = "pipeline: slow\nsources: {in: {file: {paths: [in.jsonl]}, decode: json, types: {k: string}}}\n"
	tableSink  = "sinks: {out: {from: in, %s, columns: [k]}}}"
	tableState = counted + "states: {counts: {%s}}}"
	hashSink   = "sinks: {out: {from: in, redis: {url: %q, hash: %q, columns: [k], key: k}}}"
	hashState  = counted + "states: {counts: {redis: {url: %q, key: %q}}}"
)

func TestABacklogReachesASlowDestination(t *testing.T) {
	s3 := s3test.New(t)
	for name, destination := range map[string]func(*testing.T) slowDestination{
		"http":            func(t *testing.T) slowDestination { return toService(t, "") },
		"http per record": func(t *testing.T) slowDestination { return toService(t, ", per: record") },
		"postgres sink":   func(t *testing.T) slowDestination { return toTable(t, "postgres", tableSink) },
		"postgres state":  func(t *testing.T) slowDestination { return toTable(t, "postgres", tableState) },
		"sqlite sink":     func(t *testing.T) slowDestination { return toTable(t, "sqlite", tableSink) },
		"sqlite state":    func(t *testing.T) slowDestination { return toTable(t, "sqlite", tableState) },
		"redis sink":      func(t *testing.T) slowDestination { return toHash(t, hashSink) },
		"redis state":     func(t *testing.T) slowDestination { return toHash(t, hashState) },
		"kafka":           toTopic,
		"bucket":          func(t *testing.T) slowDestination { return toBucket(t, s3) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := destination(t)
			j := e2e.NewJob(t, nil, fromFile+d.yaml)
			j.Put("in.jsonl", e2e.Lines(slowRecords()...))
			drainWithAKill(t, untilCaughtUp(j), d)
		})
	}
}

func TestABacklogOfAClusterReachesASlowDestination(t *testing.T) {
	if !testenv.Full() {
		t.Skip("it waits for the lease of a killed worker, and is part of scripts/test --full")
	}
	t.Parallel()
	bySlots := strings.Replace(hashSink, "from: in,", "from: in, delivered_by: slots,", 1)
	for name, destination := range map[string]func(*testing.T) slowDestination{
		"master": func(t *testing.T) slowDestination { return toService(t, "") },
		"slots":  func(t *testing.T) slowDestination { return toHash(t, bySlots) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := destination(t)
			b := e2e.FakeBrokers(t)
			b.Topic("t", 1)
			b.Produce("t", slowRecords()...)
			j := e2e.NewJob(t, b, `pipeline: slow
connections: {kafka: {brokers: BROKERS}}
cluster: {slots: 2}
sources: {in: {kafka: {topics: [t]}, decode: json, types: {k: string}}}
`+d.yaml)
			drainWithAKill(t, untilCaughtUp(j), d)
		})
	}
}

func timedRecord(key string, minute int) string {
	at := time.Unix(0, 0).UTC().Add(time.Duration(minute) * time.Minute)
	return fmt.Sprintf(`{"k":%q,"at":%q}`, key, at.Format(time.RFC3339))
}

// A backlog of many files is one batch, in which no file is late and each keeps its place in a sequence.
func TestABacklogOfManyFilesReachesASlowService(t *testing.T) {
	const files = 500
	const pipeline = `CREATE TABLE items (k text, at timestamptz) WITH (connector = 'file', paths = 'in*.jsonl',
	format = 'json', event_time = 'at', lateness = '0s', idle = '1ms'%s);
CREATE TABLE hook WITH (connector = 'http', url = '%s') AS SELECT k FROM items;
CREATE MATERIALIZED VIEW minutes AS SELECT count(*) FROM items, tumble(at, interval '1 minute') GROUP BY window_start;`
	for name, settings := range map[string]string{"in any order": "", "in a sequence": ", order = 'name'"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSlowService(t)
			j := e2e.SQLJob(t, fmt.Sprintf(pipeline, settings, s.url))
			keys := slowKeys()[:files]
			for i, key := range keys {
				minute := i
				if settings == "" {
					minute = files - i
				}
				j.Put(fmt.Sprintf("in%03d.jsonl", i), e2e.Lines(timedRecord(key, minute)))
			}
			j.Run(0)
			taken := s.taken()
			if settings == "" {
				slices.Sort(taken)
			}
			if !slices.Equal(taken, keys) {
				t.Errorf("the service has %v", taken)
			}
			for _, entry := range j.Ledger() {
				if entry.Late > 0 {
					t.Errorf("%d rows of batch %d were late", entry.Late, entry.Txid)
				}
			}
		})
	}
}

// The rows that a watermark releases are output of the next batch, however few records that one has.
func TestABacklogOfWindowsReachesASlowService(t *testing.T) {
	const pipeline = `CREATE TABLE items (k text, at timestamptz) WITH (connector = 'file', paths = 'in.jsonl',
	format = 'json', event_time = 'at', lateness = '0s');
CREATE TABLE hook WITH (connector = 'http', url = '%s') AS %s;`
	for name, query := range map[string]string{
		"windows":    "SELECT k, count(*) AS n FROM items, tumble(at, interval '1 minute') GROUP BY window_start, k",
		"one window": "SELECT k, count(*) AS n FROM items, tumble(at, interval '1 day') GROUP BY window_start, k",
		"timers":     "SELECT k, count(*) OVER (ORDER BY at) AS n FROM items",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSlowService(t)
			j := e2e.SQLJob(t, fmt.Sprintf(pipeline, s.url, query))
			const rowsPerMinute = 50
			records := slowKeys()
			for i, key := range records {
				records[i] = timedRecord(key, i/rowsPerMinute)
			}
			j.Put("in.jsonl", e2e.Lines(append(records, timedRecord("last", len(records)))...))
			drainWithAKill(t, untilCaughtUp(j), slowDestination{arrived: s.passed.Load, keys: s.taken})
		})
	}
}

// No batch can divide a window, so each sink must take all its rows at once.
func TestOneLargeWindowReachesASlowDestination(t *testing.T) {
	const pipeline = `pipeline: slow
sources:
  in: {file: {paths: [in.jsonl]}, decode: json, types: {k: string, at: timestamp}, time: {field: at, lateness: 0s}}
streams: {daily: {from: in, steps: [{window: {tumbling: 1d}}, {group_by: [k]}, {aggregate: {n: count()}}]}}
`
	for name, destination := range map[string]func(*testing.T) slowDestination{
		"postgres": func(t *testing.T) slowDestination { return toTable(t, "postgres", tableSink) },
		"sqlite":   func(t *testing.T) slowDestination { return toTable(t, "sqlite", tableSink) },
		"redis":    func(t *testing.T) slowDestination { return toHash(t, hashSink) },
		"kafka":    toTopic,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := destination(t)
			j := e2e.NewJob(t, nil, pipeline+strings.Replace(d.yaml, "from: in", "from: daily", 1))
			const twoDays = 2 * 24 * 60
			j.Put("in.jsonl", e2e.Lines(append(busyHour(slowKeys(), 0), timedRecord("last", twoDays))...))
			drainWithAKill(t, untilCaughtUp(j), d)
		})
	}
}

// wholeBatches is a target whose sink is the user's own, and cannot divide a batch.
type wholeBatches struct{ sizes *[]int64 }

func (wholeBatches) Describe() string            { return "whole batches" }
func (wholeBatches) AtLeastOnce() bool           { return true }
func (wholeBatches) Close(context.Context) error { return nil }

func (wholeBatches) Encode(v string, r *sink.Record) error {
	r.Value = []byte(v)
	return nil
}

func (w wholeBatches) Open(string, string, emitter.Env) (sink.Sink, error) {
	return sink.AtLeastOnce(w), nil
}

func (w wholeBatches) Send(_ context.Context, out *sink.Output) error {
	*w.sizes = append(*w.sizes, out.Count)
	return nil
}

// A batch has at least one record of each partition that it reads, so it must not read them all.
func TestBatchesBeginSmallForAUsersSink(t *testing.T) {
	t.Parallel()
	const files = 500
	j := e2e.SQLJob(t, "")
	for i, key := range slowKeys()[:files] {
		j.Put(fmt.Sprintf("in%03d.txt", i), e2e.Lines(key))
	}
	var sizes []int64
	p := engine.New("own")
	keys := engine.From(p, "in", file.Paths(filepath.Join(j.Dir, "in*.txt")), codec.String())
	engine.To(keys, "out", wholeBatches{&sizes})
	if err := engine.Run(t.Context(), p, engine.Options{DataDir: filepath.Join(j.Dir, "data"), UntilCaughtUp: true}); err != nil {
		t.Fatal(err)
	}
	var all int64
	for _, size := range sizes {
		all += size
	}
	if all != files || sizes[0] > 200 {
		t.Errorf("the batches have %v rows", sizes)
	}
}

// A smaller batch would only postpone the window, and all its rows would still be released at once.
func TestABatchThatClosesOneLargeWindowIsNotPlannedAgain(t *testing.T) {
	t.Parallel()
	const pipeline = `CREATE TABLE items (k text, at timestamptz) WITH (connector = 'file', paths = 'in.jsonl',
	format = 'json', event_time = 'at', lateness = '0s');
CREATE TABLE hook WITH (connector = 'http', url = '%s') AS
	SELECT k, count(*) AS n FROM items, tumble(at, interval '1 minute') GROUP BY window_start, k HAVING count(*) > 1;`
	s := newSlowService(t)
	j := e2e.SQLJob(t, fmt.Sprintf(pipeline, s.url))
	keys := slowKeys()[:1000]
	var records []string
	for _, key := range keys {
		records = append(records, timedRecord(key, 0))
	}
	records = append(records, timedRecord(keys[0], 0), timedRecord("last", 1))
	j.Put("in.jsonl", e2e.Lines(records...))
	j.Run(0)
	if taken := s.taken(); !slices.Equal(taken, keys[:1]) {
		t.Errorf("the service has %v", taken)
	}
	if first := j.Ledger()[0]; int(first.Records) != len(records) {
		t.Errorf("the first batch has %d of %d records", first.Records, len(records))
	}
}

func TestKafkasTransactionDoesNotWaitForASlowTable(t *testing.T) {
	t.Parallel()
	const rows = 2000 // one batch
	topic := toTopic(t)
	table := toTable(t, "postgres", "second: {from: in, %s, columns: [k]}}}")
	j := e2e.NewJob(t, nil, fromFile+strings.TrimSuffix(topic.yaml, "}")+", "+table.yaml)
	j.Put("in.jsonl", e2e.Lines(slowRecords()[:rows]...))
	j.Start()
	j.Eventually(func() bool { return topic.arrived() > 0 })
	if arrived := table.arrived(); arrived != rows {
		t.Errorf("the topic gets records while the table has taken only %d rows", arrived)
	}
}

// The changes of a table arrive in segments, which a batch cannot divide.
func TestABacklogOfTransactionsReachesASlowService(t *testing.T) {
	t.Parallel()
	s := newSlowService(t)
	r := e2e.NewReplicated(t, "CREATE TABLE items (k text PRIMARY KEY)")
	const hook = "CREATE TABLE hook WITH (connector = 'http', url = '%s', changes.op = 'op') AS TABLE items;"
	r.Declare(fmt.Sprintf(hook, s.url), []string{"items (k text PRIMARY KEY)"})
	r.Run(0)
	for keys := range slices.Chunk(slowKeys(), 50) {
		r.SQL("INSERT INTO items VALUES ('" + strings.Join(keys, "'), ('") + "')")
	}
	drainWithAKill(t, untilCaughtUp(r.Job), slowDestination{arrived: s.passed.Load, keys: s.taken})
}

// callerVar makes TestABacklogPassesASlowCall run the pipeline. It holds the directory and the URL of the service, one
// to a line.
const callerVar = "TRIDENTD_TEST_CALLER"

// The answers go to files, which do not limit batches, so only the call does.
func TestABacklogPassesASlowCall(t *testing.T) {
	if dir, serviceURL, isCaller := strings.Cut(os.Getenv(callerVar), "\n"); isCaller {
		runCaller(t, dir, serviceURL)
		return
	}
	t.Parallel()
	j := e2e.SQLJob(t, "")
	j.Put("keys.txt", e2e.Lines(slowKeys()...))
	called := new(bottleneck)
	service := &httptest.Server{Listener: called.listen(t), Config: &http.Server{Handler: http.HandlerFunc(echo)}}
	service.Start()
	t.Cleanup(service.Close)
	start := func() *e2e.Process {
		cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), callerVar+"="+j.Dir+"\n"+service.URL)
		return j.StartProcess(cmd)
	}
	keys := func() (all []string) {
		files, err := filepath.Glob(filepath.Join(j.Dir, "out", "*.jsonl"))
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range files {
			content, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			inFile := keyPattern.FindAllString(string(content), -1)
			if len(inFile) == len(slowKeys()) {
				t.Error("one batch has the whole backlog")
			}
			all = append(all, inFile...)
		}
		return all
	}
	drainWithAKill(t, start, slowDestination{arrived: called.passed.Load, keys: keys})
}

func echo(w http.ResponseWriter, r *http.Request) {
	if body, err := io.ReadAll(r.Body); err == nil {
		w.Write(body)
	}
}

// runCaller asks a service about each key of a file, and writes the answers to files.
func runCaller(t *testing.T, dir, serviceURL string) {
	ask := func(_ context.Context, keys []string) (map[string]string, error) {
		resp, err := http.Post(serviceURL, "text/plain", strings.NewReader(strings.Join(keys, " ")))
		if err != nil {
			return nil, err
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		answers := map[string]string{}
		for key := range strings.FieldsSeq(string(body)) {
			answers[key] = key
		}
		return answers, err
	}
	type row struct{ K string }
	p := engine.New("caller")
	keys := engine.From(p, "in", file.Paths(filepath.Join(dir, "keys.txt")), codec.String())
	toRow := func(_ string, answer *string) row { return row{*answer} }
	rows := engine.Call(keys, "echo", e2e.Unchanged[string], ask, toRow)
	engine.To(rows, "out", filesink.StdJSON[row](filepath.Join(dir, "out")))
	options := engine.Options{DataDir: filepath.Join(dir, "data"), UntilCaughtUp: true}
	if err := engine.Run(t.Context(), p, options); err != nil {
		t.Fatal(err)
	}
}
