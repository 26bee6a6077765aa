//go:build record

package compat

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/rogpeppe/go-internal/txtar"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/spec"
)

// record writes a file of testdata/release in the tree from which regenerate was called.
func record(t *testing.T, name string, content []byte) {
	t.Helper()
	dir := os.Getenv("TRIDENTD_COMPAT_RECORD")
	if dir == "" {
		t.Fatal("only the release may record: run internal/test/compat/regenerate")
	}
	writeFile(t, filepath.Join(dir, name), content)
}

func TestRecordAPI(t *testing.T) { record(t, apiFile, currentAPI(t)) }

func TestRecordSurface(t *testing.T) {
	for file, probe := range surfaces {
		facts := slices.Compact(slices.Sorted(slices.Values(probe(t))))
		record(t, file, []byte(strings.Join(facts, "\n")+"\n"))
	}
	handler := regexp.MustCompile(`mux\.Handle\w*\("([A-Z]+ [^"]+)"`)
	sources, err := filepath.Glob(rootDir + "/server/*.go")
	check(t, err)
	for _, file := range sources {
		for _, m := range handler.FindAllSubmatch(readFile(t, file), -1) {
			if !slices.ContainsFunc(routes, func(r route) bool { return r.pattern == string(m[1]) }) {
				t.Errorf("%s serves %s: add it to routes", file, m[1])
			}
		}
	}
}

func TestRecordPlans(t *testing.T) {
	all, archive := plans(t), &txtar.Archive{}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		archive.Files = append(archive.Files, txtar.File{Name: name, Data: all[name]})
	}
	record(t, plansFile, txtar.Format(archive))
}

func TestRecordFixtures(t *testing.T) {
	ordersInput := []string{"data/orders.jsonl", "data/payments.jsonl"}
	for name, build := range map[string]func(*recorder){
		"operators-yaml": func(r *recorder) { r.operators("tridentd", "operators.yaml") },
		"operators-go":   func(r *recorder) { r.operators("operators", "operators") },

		"recorded-yaml":  func(r *recorder) { r.letters("tridentd", "letters.yaml"); r.leaveRecorded(false) },
		"recorded-go":    func(r *recorder) { r.letters("operators", "letters"); r.leaveRecorded(false) },
		"delivered-yaml": func(r *recorder) { r.letters("tridentd", "letters.yaml"); r.leaveRecorded(true) },
		"delivered-go":   func(r *recorder) { r.letters("operators", "letters"); r.leaveRecorded(true) },

		"chained":  (*recorder).chained,
		"imported": (*recorder).imported,
		"migrated": (*recorder).migrated,
		"trimmed":  (*recorder).trimmed,

		"flights-yaml":  func(r *recorder) { r.example("flights", "flights.yaml", "data/flights-2013-01.csv.gz") },
		"flights-go":    func(r *recorder) { r.example("flights", "flights", "data/flights-2013-01.csv.gz") },
		"orders-yaml":   func(r *recorder) { r.example("orders", "orders.yaml", ordersInput...) },
		"orders-go":     func(r *recorder) { r.example("orders", "orders", ordersInput...) },
		"sessions-yaml": func(r *recorder) { r.example("sessions", "sessions.yaml", "data/views.jsonl") },
		"sessions-go":   func(r *recorder) { r.example("sessions", "sessions", "data/views.jsonl") },
		"trending-yaml": func(r *recorder) { r.example("trending", "trending.yaml", "data/posts.jsonl") },
		"trending-go":   func(r *recorder) { r.example("trending", "trending", "data/posts.jsonl") },
		"readings-yaml": func(r *recorder) {
			r.example("readings", "readings.yaml", "data/readings.jsonl")
			r.also("files out")
		},
		"readings-go": func(r *recorder) {
			r.example("readings", "readings", "data/readings.jsonl")
			r.also("files out")
		},
		"functions-yaml": func(r *recorder) {
			r.example("functions", "visits.yaml", "data/visits.jsonl")
			r.random = "state sample"
		},
		"ownsink-go": func(r *recorder) {
			r.example("ownsink", "stock", "data/movements.jsonl")
			r.also("command entries")
		},
		"reach-go": func(r *recorder) {
			r.example("reach", "reach", "data/tweets.csv", "data/follows.csv")
			r.also("command query PIPELINE --call reach /news --format json")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRecorder(t)
			build(r)
			r.finish(name, func() {})
		})
	}
}

// recorder builds one fixture.
type recorder struct {
	*workspace
	outputs []string // the tables to read besides the states
	random  string   // a table whose resumed rows depend on random numbers
}

func newRecorder(t *testing.T) *recorder {
	return &recorder{workspace: &workspace{t: t, root: t.TempDir()}}
}

func (r *recorder) also(tables ...string) { r.outputs = append(r.outputs, tables...) }

// finish reads the stored rows, calls seal, resumes a copy, and writes the archive.
func (r *recorder) finish(name string, seal func()) {
	r.Verified, r.Stored = r.verify(), r.readAll()
	r.Stored[ledgerTable] = r.read(ledgerTable)
	r.Txid = string(r.Stored[ledgerTable][len(r.Stored[ledgerTable])-1]["txid"])
	seal()

	resumed := *r
	resumed.workspace = &workspace{manifest: r.manifest, t: r.t, root: r.t.TempDir()}
	check(r.t, os.CopyFS(resumed.root, os.DirFS(r.root)))
	resumed.resume()
	resumed.verify()
	r.Resumed = resumed.readAll()
	// How operators keep their pending work is not part of the promise. The rows that result from it are.
	maps.DeleteFunc(r.Resumed, func(table string, _ []row) bool {
		name, ok := strings.CutPrefix(table, "state ")
		return table == r.random || ok && name != "_rejected" && (name[0] == '_' || strings.Contains(name, "."))
	})
	changed := false
	for table, rows := range r.Resumed {
		if len(rows) == 0 && table != "state _rejected" {
			r.t.Errorf("%s has no rows", table)
		}
		changed = changed || difference(rows, r.Stored[table], nil) != ""
	}
	if !changed {
		r.t.Error("resuming changes no row")
	}

	writeFile(r.t, filepath.Join(r.root, manifestFile), toJSON(r.t, r.manifest))
	record(r.t, name+".tar.zst", pack(r.t, r.root))
}

func (r *recorder) readAll() tables {
	all := tables{}
	for _, table := range slices.Concat(r.states(), r.outputs) {
		all[table] = r.read(table)
	}
	return all
}

// storeDir returns the pipeline's data directory.
func (r *recorder) storeDir() string {
	found, err := filepath.Glob(r.path(dataDir, "*", "FORMAT"))
	if len(found) == 0 {
		r.t.Fatalf("no data directory (%v)", err)
	}
	return filepath.Dir(found[0]) // what a migration moves aside has a longer name
}

func (r *recorder) states() (tables []string) {
	db, err := pebblestate.Open(r.t.Context(), pebblestate.Options{Dir: r.storeDir(), ReadOnly: true})
	check(r.t, err)
	defer db.Close()
	snapshot, err := db.Snapshot()
	check(r.t, err)
	defer snapshot.Close()
	schemas, err := snapshot.Schemas()
	check(r.t, err)
	for _, s := range schemas {
		tables = append(tables, "state "+s.Name)
	}
	return tables
}

// pack returns the directory as a compressed archive without owners and times.
func pack(t *testing.T, dir string) []byte {
	var out bytes.Buffer
	packer, err := zstd.NewWriter(&out, zstd.WithEncoderLevel(zstd.SpeedBestCompression))
	check(t, err)
	archive := tar.NewWriter(packer)
	check(t, filepath.WalkDir(dir, func(path string, d os.DirEntry, err error) error {
		if err != nil || path == dir {
			return err
		}
		header := &tar.Header{Name: filepath.ToSlash(path[len(dir)+1:]), Typeflag: tar.TypeDir, Mode: 0o755}
		var content []byte
		if !d.IsDir() {
			content = readFile(t, path)
			header.Typeflag, header.Mode, header.Size = tar.TypeReg, 0o644, int64(len(content))
		}
		check(t, archive.WriteHeader(header))
		_, err = archive.Write(content)
		return err
	}))
	check(t, archive.Close())
	check(t, packer.Close())
	return out.Bytes()
}

// example runs an example on the first two thirds of its input.
func (r *recorder) example(name, pipeline string, growing ...string) {
	r.Program, r.Pipeline, r.Rounds, r.Expiring = name, pipeline, [][]string{growing}, true
	if strings.HasSuffix(pipeline, ".yaml") {
		if name != "functions" {
			r.Program = "tridentd"
		}
		writeFile(r.t, r.path(pipeline), readFile(r.t, examplesDir, name, pipeline))
	}
	if name == "totals" {
		check(r.t, os.CopyFS(r.path("../orders/data"), os.DirFS(examplesDir+"/orders/data")))
		check(r.t, os.MkdirAll(r.path(), 0o750))
	} else {
		check(r.t, os.CopyFS(r.path("data"), os.DirFS(filepath.Join(examplesDir, name, "data"))))
	}
	for _, file := range growing {
		content, encode := readFile(r.t, r.path(file)), func(b []byte) []byte { return b }
		if strings.HasSuffix(file, ".gz") {
			content, encode = r.sampleFlights(content), r.gzip
		}
		lines := slices.Collect(bytes.Lines(content))
		cut := 2 * len(lines) / 3
		writeFile(r.t, r.path(file), encode(slices.Concat(lines[:cut]...)))
		writeFile(r.t, filepath.Join(r.root, moreDir, filepath.Base(file)), encode(slices.Concat(lines[cut:]...)))
	}
	r.do(runLine)
}

// sampleFlights keeps the header and one line in a hundred.
func (r *recorder) sampleFlights(packed []byte) (sample []byte) {
	unpacked, err := gzip.NewReader(bytes.NewReader(packed))
	check(r.t, err)
	content, err := io.ReadAll(unpacked)
	check(r.t, err)
	for lines := range slices.Chunk(slices.Collect(bytes.Lines(content)), 100) {
		sample = append(sample, lines[0]...)
	}
	return sample
}

func (r *recorder) gzip(content []byte) []byte {
	var out bytes.Buffer
	packer := gzip.NewWriter(&out)
	_, err := packer.Write(content)
	check(r.t, err)
	check(r.t, packer.Close())
	return out.Bytes()
}

// The generated input files.
const (
	eventsA  = "in/events-a.jsonl"
	eventsB  = "in/events-b.jsonl"
	payments = "in/payments.jsonl"
	users    = "in/users.jsonl"
)

// generate returns the input for one period of 48 minutes of event time. Each file of events has 28 records, of which
// one each is malformed, has a field of the wrong type, fails in an expression, is late and lies in the future.
func generate(period int) map[string][]byte {
	files := map[string][]byte{}
	add := func(file, format string, args ...any) { files[file] = fmt.Appendf(files[file], format+"\n", args...) }
	random := rand.New(rand.NewPCG(uint64(period), 1))
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	at := func(minute int) string {
		return time.Date(2026, 1, 1, 10, minute, random.IntN(60), 0, time.UTC).Format(time.RFC3339)
	}
	event := func(file, id, code, at string, n int) {
		add(file, `{"id":%q,"user":"u%d","kind":%q,"tags":%q,"code":%q,"amount":"%d.%02d","n":%d,"ratio":%g,`+
			`"note":%s,"extra":%s,"at":%q}`,
			id, random.IntN(5), pick("view", "view", "buy", "buy", "other"), pick("a", "a b", "b c"), code,
			random.IntN(90), random.IntN(100), n, float64(random.IntN(1000))/7,
			pick(`null`, `1`, `"x"`), pick("1", "0.1"), at)
	}
	for i := range 24 {
		minute := 48*period + 2*i
		for f, file := range []string{eventsA, eventsB} {
			id := fmt.Sprintf("%c%d", 'a'+f, minute)
			switch i {
			case 3:
				add(file, `{"id":%q,"user":`, id)
			case 9:
				add(file, `{"id":%q,"n":"many","at":%q}`, id, at(minute))
			case 15:
				event(file, id+"-future", "1", "2200-01-01T00:00:00Z", 1)
			case 21:
				event(file, id+"-late", "1", at(minute-90), 1)
			}
			if i == 12 {
				event(file, id, "twelve", at(minute), 0)
			} else {
				event(file, id, fmt.Sprint(i), at(minute), 1+random.IntN(9))
			}
		}
		switch i % 6 {
		case 0, 3:
			add(payments, `{"event":"a%d","paid":%d,"at":%q}`, minute-4, 1+random.IntN(9), at(minute))
		case 4:
			add(payments, `{"event":"none","paid":1,"at":%q}`, at(minute))
		case 5:
			add(users, `{"id":"u%d","country":%q,"closed":%t,"at":%q}`,
				random.IntN(5), pick("DE", "PT", "SE"), i == 11, at(minute))
		}
	}
	add(payments, `{"event":"late","paid":1,"at":%q}`, at(48*period-60))
	add(payments, `{"event":`)
	return files
}

// start writes the pipeline, the input of period 0 and the table of the SQLite sink, and puts period 2 aside.
//
// Each round that resumes reads one file. Otherwise the batch boundaries, and with them the late rows and the results
// of per-batch operators, would depend on which file is fetched first.
func (r *recorder) start(program, pipeline string, files ...string) {
	r.Program, r.Pipeline = program, pipeline
	if program == "tridentd" {
		writeFile(r.t, r.path(pipeline), readFile(r.t, pipelinesDir, pipeline))
	}
	for _, file := range files {
		writeFile(r.t, r.path(file), generate(0)[file])
		writeFile(r.t, filepath.Join(r.root, moreDir, filepath.Base(file)), generate(2)[file])
		r.Rounds = append(r.Rounds, []string{file})
	}
	r.execSQLite("CREATE TABLE totals (tag TEXT NOT NULL PRIMARY KEY, total INTEGER)")
}

func (r *recorder) execSQLite(statement string) {
	db := r.sqlite()
	defer db.Close()
	_, err := db.ExecContext(r.t.Context(), statement)
	check(r.t, err)
}

// operators runs a pipeline with every operator on two periods, with a savepoint after each.
func (r *recorder) operators(program, pipeline string) {
	files := []string{users, eventsA, payments, eventsB}
	r.start(program, pipeline, files...)
	writeFile(r.t, r.path("in/kinds.csv"), []byte("kind,weight\nview,1\nbuy,10\n"))
	r.do(runLine)
	r.do("savepoint create PIPELINE --name early")
	for _, file := range files {
		r.grow(file, generate(1)[file])
	}
	r.grow("in/kinds.csv", []byte("other,100\n"))
	r.do(runLine)
	r.do("savepoint create PIPELINE --name stored")
	r.do("savepoint export PIPELINE stored " + exportFile)
	r.do("savepoint remove PIPELINE stored")

	r.also("files out/closed", "sqlite totals", "sqlite exact", "command query PIPELINE --call user u1 --format json")
	if program == "tridentd" {
		r.also("files out/viewed", "sqlite sessions")
	} else {
		r.also("sqlite by_user")
	}
	r.Volatile = map[string][]string{"state drawn": {"r", "u", "t"}, "state session_by_clock": {"window_end"}}
}

// letters runs a pipeline with dead letters on one period.
func (r *recorder) letters(program, pipeline string) {
	files := []string{eventsA, eventsB}
	if program == "tridentd" {
		files = append(files, payments)
	}
	r.start(program, pipeline, files...)
	r.do(runLine)
	r.also("files out/dead", "sqlite totals", "sqlite tumbling", "command deadletters PIPELINE --format json")
}

// leaveRecorded makes the SQLite sink refuse a batch that has rejected rows and dead letters of every kind, so that it
// stays recorded and uncommitted. If delivered is true, all sinks then receive the batch and the store does not, as
// after a crash just before the local commit.
func (r *recorder) leaveRecorded(delivered bool) {
	r.grow(eventsA, generate(1)[eventsA])
	r.execSQLite("CREATE TRIGGER refuse BEFORE INSERT ON totals BEGIN SELECT RAISE(ABORT, 'refused'); END")
	if _, stderr := r.exits(4, runLine); !strings.Contains(stderr, "abandon") {
		r.t.Fatalf("the run did not stop at a recorded batch:\n%s", stderr)
	}
	r.execSQLite("DROP TRIGGER refuse")
	if delivered {
		store, saved := r.storeDir(), r.t.TempDir()
		check(r.t, os.CopyFS(saved, os.DirFS(store)))
		r.do(runLine)
		check(r.t, os.RemoveAll(store))
		check(r.t, os.CopyFS(store, os.DirFS(saved)))
	}
	r.Rounds = slices.Insert(r.Rounds, 0, nil)
}

// imported begins with imported offsets and rows, and has its offsets reset.
func (r *recorder) imported() {
	r.start("tridentd", "history.yaml", eventsA)
	writeFile(r.t, r.path("offsets.csv"), []byte("topic,partition,next\n"+eventsA+",0,2\n"))
	writeFile(r.t, r.path("rows.jsonl"), []byte(`{"user":"u1","rows":100,"total":1000}`+"\n"))
	r.do("offsets import PIPELINE --from file --path offsets.csv --state by_user=rows.jsonl --yes")
	r.do(runLine)
	r.do("offsets reset PIPELINE --to 20 --yes")
	r.do(runLine)
	r.also("sqlite dead")
}

// migrated has a migration, after which its replay begins.
func (r *recorder) migrated() {
	r.start("tridentd", "history.yaml", eventsA)
	r.do(runLine)
	r.edit(r.Pipeline, `"none"`, `"other"`)
	r.do("migrate PIPELINE --accept")
	r.grow(eventsA, generate(1)[eventsA])
	r.do(runLine)
	r.also("sqlite dead")
}

// trimmed has a trimmed ledger, so that its replay begins at a base snapshot.
func (r *recorder) trimmed() {
	r.start("tridentd", "history.yaml", eventsA)
	r.edit(r.Pipeline, "age: 0s", "age: 0s, batches: 2")
	r.do(runLine)
	r.do(runLine) // a run trims when it starts
	r.edit(r.Pipeline, ", batches: 2", "")
	r.grow(eventsA, generate(1)[eventsA])
	r.do(runLine)
	if first := string(r.read(ledgerTable)[0]["txid"]); first == "1" {
		r.t.Fatal("the ledger was not trimmed")
	}
	r.also("sqlite dead")
}

// chained has an aggregate of an aggregate, which the release computes from all updates instead of the current rows.
func (r *recorder) chained() {
	r.start("tridentd", "history.yaml", eventsA)
	r.grow(r.Pipeline, []byte("  all:\n    from: by_user\n    steps:\n      - aggregate: {users: count(), rows: sum(rows)}\n"))
	r.do(runLine)
}

func releasedPlan(p *spec.Pipeline) (*plan.Plan, error) { return p.Plan() }
