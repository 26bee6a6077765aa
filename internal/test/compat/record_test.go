//go:build record

package compat

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/rogpeppe/go-internal/txtar"

	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/spec"
	"github.com/tridentd/tridentd/state"
)

// record writes a file to the release's directory in the tree from which regenerate was called.
func record(t *testing.T, name string, content []byte) {
	t.Helper()
	dir := os.Getenv("TRIDENTD_COMPAT_RECORD")
	if dir == "" {
		t.Fatal("only the release may record: run internal/test/compat/regenerate")
	}
	writeFile(t, filepath.Join(dir, name), content)
}

func TestRecordSurface(t *testing.T) {
	for file, probe := range surfaces {
		facts := slices.Compact(slices.Sorted(slices.Values(probe(t))))
		for range 2 { // a field that only some runs have is not a fact
			again := probe(t)
			facts = slices.DeleteFunc(facts, func(fact string) bool { return !slices.Contains(again, fact) })
		}
		for _, r := range releases[:len(releases)-1] {
			earlier := r.facts(t, file)
			facts = slices.DeleteFunc(facts, func(fact string) bool { return slices.Contains(earlier, fact) })
		}
		if len(facts) > 0 {
			record(t, file, []byte(strings.Join(facts, "\n")+"\n"))
		}
	}
	const routesFile = "internal/server/routes.go"
	served := regexp.MustCompile(`\{"([A-Z]+ /[^"]*)", [Rr]ole`).FindAllSubmatch(readFile(t, rootDir, routesFile), -1)
	if len(served) == 0 {
		t.Errorf("%s no longer lists the routes", routesFile)
	}
	for _, m := range served {
		if !slices.ContainsFunc(routes, func(r route) bool { return r.pattern == string(m[1]) }) {
			t.Errorf("the release serves %s: add it to routes", m[1])
		}
	}
}

func TestRecordPlans(t *testing.T) {
	sources := &txtar.Archive{}
	for _, pattern := range []string{
		"examples/*/*.yaml", "examples/*/pipelines/*.yaml", "bench/nexmark/queries/*.yaml",
		"examples/cdc/revenue.sql", "daemon/demo.sql", "bench/nexmark/sql/*.sql",
		"internal/test/compat/" + pipelinesDir + "/*",
	} {
		files, err := fs.Glob(os.DirFS(rootDir), pattern)
		check(t, err)
		for _, file := range slices.DeleteFunc(files, spec.IsTestFile) {
			sources.Files = append(sources.Files, txtar.File{Name: file, Data: readFile(t, rootDir, file)})
		}
	}
	pipelines := pipelinesOf(t, releases[len(releases)-1], sources.Files)

	earlier := releases[len(releases)-2].recordedSources(t)
	for i, file := range sources.Files {
		if bytes.Equal(file.Data, contentOf(earlier, file.Name)) {
			sources.Files[i].Data = nil
		}
	}
	record(t, sourcesFile, txtar.Format(sources))

	plans, definitions := &txtar.Archive{}, map[string]json.RawMessage{}
	for _, name := range slices.Sorted(maps.Keys(pipelines)) {
		pl, err := pipelines[name].Plan()
		check(t, err)
		plans.Files = append(plans.Files, txtar.File{Name: name, Data: planRecord(pl.Sum(), pl.Text)})
		definitions[name] = definition.PlanFor(pl.Sum(), definition.Of(pl)).Definition
	}
	record(t, plansFile, txtar.Format(plans))
	packer, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedBestCompression))
	check(t, err)
	record(t, definitionsFile, packer.EncodeAll(toJSON(t, definitions), nil))
}

func TestRecordFixtures(t *testing.T) {
	for name, build := range map[string]func(*recorder){
		"operators-yaml": func(r *recorder) { r.operators("tridentd", "operators.yaml") },
		"relational-sql": (*recorder).relational,
		"capture-yaml":   func(r *recorder) { r.capture("tridentd", "capture.yaml") },
		"half-delivered": (*recorder).halfDelivered,
		"seeking-sql":    (*recorder).seeking,
		"suspended-view": (*recorder).suspendedView,
		"nested-go":      (*recorder).nested,
		"deadlines-go":   (*recorder).deadlines,
		"branches-go":    (*recorder).branches,
		"waiting-go":     (*recorder).waitingInGo,
		"waiting-sql":    (*recorder).waitingInSQL,
		"open-windows":   (*recorder).openWindows,
		"spool":          (*recorder).spool,
		"lateness-sql":   (*recorder).latenessInSQL,
		"lateness-yaml":  (*recorder).latenessInYAML,
		"lateness-go":    (*recorder).latenessInGo,
		"formats-sql":    (*recorder).formats,
		"stamps-sql":     (*recorder).stamps,
		"kafka-journal":  (*recorder).kafkaJournal,
		"kafka-cluster":  (*recorder).kafkaCluster,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRecorder(t)
			build(r)
			r.finish(name, r.stopKafka)
		})
	}
}

// recorder builds one fixture.
type recorder struct {
	*workspace
	outputs      []string // the tables to read besides the states
	allChange    bool     // resuming must change every table
	isInKafka    bool     // the fixture's store exists only in Kafka
	checkResumed func()   // is called once the manifest has the resumed rows; may be nil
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
	resumed.startKafka()
	resumed.resume()
	resumed.Failing = nil
	resumed.verify()
	r.Resumed = resumed.readAll()
	changed := false
	for table, rows := range r.Resumed {
		if len(rows) == 0 && table != "state _rejected" {
			r.t.Errorf("%s has no rows", table)
		}
		if difference(rows, r.Stored[table], nil) != "" {
			changed = true
		} else if r.allChange && table != "state _rejected" {
			r.t.Errorf("resuming does not change %s", table)
		}
	}
	if !changed {
		r.t.Error("resuming changes no row")
	}
	if r.checkResumed != nil {
		r.checkResumed()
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

// inspect calls f with the stopped store.
func (r *recorder) inspect(f func(*pebblestate.DB, *pebblestate.Snapshot, []state.Schema)) {
	db, err := pebblestate.Open(r.t.Context(), pebblestate.Options{Dir: r.storeDir(), ReadOnly: true})
	check(r.t, err)
	defer db.Close()
	snapshot, err := db.Snapshot()
	check(r.t, err)
	defer snapshot.Close()
	schemas, err := snapshot.Schemas()
	check(r.t, err)
	f(db, snapshot, schemas)
}

// states lists the states whose rows are part of the promise. How operators keep their pending work is not.
func (r *recorder) states() (tables []string) {
	if r.isInKafka { // the recorder lists the commands that fetch the rows
		return nil
	}
	r.inspect(func(_ *pebblestate.DB, _ *pebblestate.Snapshot, schemas []state.Schema) {
		for _, s := range schemas {
			if r.Failing[s.Name] != "" {
				continue
			}
			if s.Name == "_rejected" || s.Name[0] != '_' && !strings.Contains(s.Name, ".") && s.Kind != "opaque" {
				tables = append(tables, "state "+s.Name)
			}
		}
	})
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

// start writes the pipeline, the input of period 0 and the tables of the SQLite sinks, and puts period 2 aside.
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
	r.execSQLite("CREATE TABLE board (shop TEXT NOT NULL, place INTEGER NOT NULL, id INTEGER, price INTEGER, " +
		"PRIMARY KEY (shop, place))")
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
	r.exportSavepoint()

	r.also("files out/closed", "sqlite totals", "sqlite exact", "command query PIPELINE --call user u1 --format json")
	if program == "tridentd" {
		r.also("files out/viewed", "sqlite sessions")
	} else {
		r.also("sqlite by_user")
	}
	r.Volatile = map[string][]string{"state drawn": {"r", "u", "t"}, "state session_by_clock": {"window_end"}}
}

// exportSavepoint writes exportFile.
func (r *recorder) exportSavepoint() {
	r.do("savepoint create PIPELINE --name stored")
	r.do("savepoint export PIPELINE stored " + exportFile)
	r.do("savepoint remove PIPELINE stored")
}

// leaveRecorded appends to an input, and makes the SQLite sink fail on a table, so that the next batch stays recorded
// and uncommitted.
func (r *recorder) leaveRecorded(file string, content []byte, table string) {
	r.grow(file, content)
	r.execSQLite("CREATE TRIGGER refuse BEFORE INSERT ON " + table + " BEGIN SELECT abs(-9223372036854775807 - 1); END")
	if _, stderr := r.exits(2, runLine); !strings.Contains(stderr, "phase=committing") {
		r.t.Fatalf("the run did not stop at a recorded batch:\n%s", stderr)
	}
	r.execSQLite("DROP TRIGGER refuse")
	r.Rounds = slices.Insert(r.Rounds, 0, nil)
}
