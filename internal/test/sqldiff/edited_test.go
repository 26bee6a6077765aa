//go:build realsql && unix

package sqldiff

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/plan"
	supervisor "github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/spec"
)

// A file is edited at any level while its rows change. Its views must then have the rows, the column types and the
// errors of a new store that reads the same input with the final file.
func TestEditedEqualsNew(t *testing.T) {
	t.Parallel()
	seeds := 12
	if testenv.Full() {
		seeds = 100
	}
	for _, seed := range testenv.Seeds(t, seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 73))
			p := newEditedPipeline(t)
			data := &dataGenerator{Rand: r, rows: map[string][]row{}}
			f := p.saveValid(func() layeredFile { return newLayeredFile(r) })
			p.write(f, data, 6)
			p.start()
			for range 1 + r.IntN(3)/2 {
				route := editRoutes[r.IntN(len(editRoutes))]
				t.Log("by", route.name)
				f.auto = route.auto
				was := p.definition()
				f = p.saveValid(func() layeredFile { return f.editedSeverally(r) })
				if f.streams && leavesSource(was, p.definition()) {
					route.apply = (*editedPipeline).rebuild
				}
				route.apply(p)
				p.write(f, data, 3)
				p.catchUp()
			}
			p.compareWithNew(f)
		})
	}
}

// A start after an edit must find each plan that the edit has stored.
func TestPlansOfAnEditAreKept(t *testing.T) {
	t.Parallel()
	for _, seed := range testenv.Seeds(t, 4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 73))
			p := newEditedPipeline(t)
			f := p.saveValid(func() layeredFile { return newLayeredFile(r) })
			first := p.definition()
			p.saveValid(func() layeredFile { return f.editedSeverally(r) })
			edited := p.definitionAfter(first)
			for _, q := range p.definitionAfter(edited).Queries {
				if stored := edited.Query(q.Name); stored == nil || !stored.Equal(q) {
					t.Errorf("%s is planned again", q.Name)
				}
			}
		})
	}
}

// Invalid files are discarded, so a kind of edit that is never valid would go untested without notice.
func TestEditedFilesHaveLayersAndAlteredColumns(t *testing.T) {
	t.Parallel()
	f := layeredFile{policy: "skip", altered: map[int]bool{}}
	f.views = []layeredView{{from: " FROM a", results: []result{{text: "x"}}, large: true}}
	for i := range alterations {
		f.altered[i] = true
	}
	if len(compile(t, f.text()).Definition.Layers) == 0 {
		t.Error("a large view is not a layer")
	}
}

// editRoutes are the ways in which a running pipeline comes to run the file that has been saved.
var editRoutes = []struct {
	name  string
	auto  bool // it needs migration.auto
	apply func(*editedPipeline)
}{
	{"reload", false, (*editedPipeline).reload},
	{"start", true, func(p *editedPipeline) { // the previous version runs during the fill
		p.stop()
		p.start()
	}},
	{"bounded run", true, func(p *editedPipeline) {
		p.stop()
		p.files.must(p.runBounded(p.files.dir))
		p.start()
	}},
	{"migrate", false, func(p *editedPipeline) {
		p.stop()
		p.files.must(p.migrate(admin.MigrateOptions{}))
		p.start()
	}},
}

// editedPipeline is a pipeline that runs in this process.
type editedPipeline struct {
	files  *daemonIn
	saved  *spec.Pipeline // the latest version of the file
	handle *engine.Handle // nil while it is stopped
}

func newEditedPipeline(t *testing.T) *editedPipeline {
	p := &editedPipeline{files: &daemonIn{t: t, dir: t.TempDir()}}
	t.Cleanup(p.stop)
	return p
}

func (p *editedPipeline) save(text string) (err error) {
	p.saved, err = spec.Parse("p.sql", []byte(text), spec.Options{Dir: p.files.dir})
	return err
}

// saveValid calls generate until it returns a file without mistakes.
func (p *editedPipeline) saveValid(generate func() layeredFile) (f layeredFile) {
	var err error
	for range 200 {
		f = generate()
		if err = p.save(f.text()); err == nil {
			break
		}
		p.files.t.Log("discarded:", strings.SplitN(err.Error(), "\n", 2)[0])
	}
	p.files.t.Log(f.text())
	p.files.must(err)
	return f
}

func (p *editedPipeline) pipeline() *engine.Pipeline {
	pl, err := p.saved.Plan()
	p.files.must(err)
	return engine.Wrap(pl)
}

func (p *editedPipeline) definition() *plan.Definition {
	pl, err := p.saved.Plan()
	p.files.must(err)
	return pl.Definition
}

// definitionAfter compiles the saved file with the plans of a stored definition.
func (p *editedPipeline) definitionAfter(stored *plan.Definition) *plan.Definition {
	pl, err := p.saved.Plan()
	p.files.must(err)
	pl, err = pl.Compiler(plan.Choices{QueryPlans: slices.Concat(stored.Queries, stored.Layers)})
	p.files.must(err)
	return pl.Definition
}

// leavesSource reports whether an edit makes a state stop reading a source. That also happens if a view below it becomes
// a plain one, whose unread columns the planner removes together with their inputs.
func leavesSource(was, is *plan.Definition) bool {
	for _, old := range was.States {
		edited := is.State(old.Schema.Name)
		if edited == nil {
			continue
		}
		for _, source := range was.SourcesOf(old.Paths) {
			if !slices.Contains(is.SourcesOf(edited.Paths), source) {
				return true
			}
		}
	}
	return false
}

// rebuild makes the decision that a view needs to leave a stream.
func (p *editedPipeline) rebuild() {
	p.files.t.Log("a view leaves a stream, so the edit is confirmed by a rebuild")
	p.stop()
	p.files.must(p.migrate(admin.MigrateOptions{RebuildAll: true}))
	p.start()
}

func (p *editedPipeline) start() {
	handle, err := engine.Start(context.WithoutCancel(p.files.t.Context()), p.pipeline(), engine.Options{DataDir: p.files.dir})
	p.files.must(err)
	p.handle = handle
	p.catchUp()
}

func (p *editedPipeline) runBounded(dataDir string) error {
	return engine.Run(p.files.t.Context(), p.pipeline(), engine.Options{DataDir: dataDir, UntilCaughtUp: true})
}

func (p *editedPipeline) catchUp() { p.files.must(p.handle.WaitCaughtUp(p.files.t.Context())) }

func (p *editedPipeline) stop() {
	if handle := p.handle; handle != nil {
		p.handle = nil
		handle.Drain()
		p.files.must(handle.Wait())
	}
}

func (p *editedPipeline) reload() {
	next, err := p.saved.Plan()
	p.files.must(err)
	_, err = supervisor.Of(p.handle).Reload(p.files.t.Context(), next, func(string) {})
	p.files.must(err)
}

func (p *editedPipeline) migrate(o admin.MigrateOptions) error {
	_, err := admin.Migrate(p.files.t.Context(), admin.Target{Pipeline: p.pipeline(), DataDir: p.files.dir}, o)
	return err
}

// write makes some changes to each table.
func (p *editedPipeline) write(f layeredFile, data *dataGenerator, changes int) {
	for _, table := range f.tables() {
		var lines []byte
		for range changes {
			record := data.change(table)
			if f.streams {
				f.adapt(data.Rand, table.name, record)
			} else if after, ok := record["after"].(row); ok {
				f.adapt(data.Rand, table.name, after)
			}
			lines = append(append(lines, marshal(record)...), '\n')
		}
		p.files.appendTo(table.name+".jsonl", lines)
	}
}

func (p *editedPipeline) compareWithNew(f layeredFile) {
	t, other := p.files.t, filepath.Join(p.files.dir, "new")
	p.files.must(p.runBounded(other))
	edited, err := p.handle.Snapshot()
	p.files.must(err)
	defer edited.Close()
	withStore(t, other, func(fresh *pebblestate.Snapshot) {
		for i, v := range f.views {
			compareViews(t, edited, fresh, probeOf(i))
			if !v.plain {
				compareViews(t, edited, fresh, f.nameOf(i))
			}
		}
	})
}

func compareViews(t *testing.T, edited, fresh *pebblestate.Snapshot, name string) {
	got, want := failureOf(t, edited, name), failureOf(t, fresh, name)
	if (got == nil) != (want == nil) || got != nil && got.Code != want.Code {
		t.Errorf("%s has the error %v, and in a new store %v", name, got, want)
	}
	columns, rows := stored(t, edited, name)
	wantColumns, wantRows := stored(t, fresh, name)
	if !slices.Equal(columns, wantColumns) {
		t.Errorf("%s has the columns %v, and in a new store %v", name, columns, wantColumns)
	}
	if !maps.Equal(rows, wantRows) {
		t.Errorf("%s has the rows %v, and in a new store %v", name, rows, wantRows)
	}
}

// The readers of a corrected view do not read the column that has failed.
func TestCorrectionsReachUnchangedReaders(t *testing.T) {
	t.Parallel()
	const text = `SET on_bad_record = 'skip';
		CREATE TABLE a (id int PRIMARY KEY, v int) WITH (connector = 'file', paths = 'a.jsonl', format = 'json');
		CREATE MATERIALIZED VIEW low AS SELECT id % 2 AS k, count(*) AS n, sum(100 / v) AS total FROM a GROUP BY 1;
		CREATE MATERIALIZED VIEW top AS SELECT sum(n)::int AS n FROM low;
		CREATE TABLE sent WITH (connector = 'file', dir = 'sent', changes.op = 'op') AS TABLE top;`
	ofStream := strings.Replace(text, " PRIMARY KEY", "", 1)
	for name, c := range map[string]struct {
		text      string
		decisions admin.MigrateOptions
		refusal   string
		renames   []string // pairs of texts that the edit also replaces
	}{
		"automatic":     {text: text},
		"rebuild":       {text: text, decisions: admin.MigrateOptions{Rebuild: []string{"low"}}},
		"stream":        {text: ofStream},
		"renamed below": {text: ofStream, renames: []string{"MATERIALIZED VIEW low", "VIEW lower", "FROM low", "FROM lower"}},
		"renamed reader": {
			text: strings.ReplaceAll(text, "top", "former"), renames: []string{"former", "top"},
			decisions: admin.MigrateOptions{Rebuild: []string{"low"}, Rename: map[string]string{"former": "top"}},
			refusal:   "view top: its query has changed",
		},
		"less input": {
			text: ofStream, decisions: admin.MigrateOptions{Rebuild: []string{"low"}, FromInput: true},
			refusal: "view top",
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newEditedPipeline(t)
			p.files.appendTo("a.jsonl", []byte("{\"id\":1,\"v\":0}\n{\"id\":2,\"v\":5}\n"))
			p.files.must(p.save(c.text))
			p.files.must(p.runBounded(p.files.dir))
			edit := strings.NewReplacer(append(c.renames, "/ v", "/ nullif(v, 0)")...)
			p.files.must(p.save(edit.Replace(c.text)))
			err := p.migrate(c.decisions)
			if c.refusal != "" {
				if err == nil || !strings.Contains(err.Error(), c.refusal) {
					t.Fatalf("got %v, want a refusal that names %s", err, c.refusal)
				}
				c.decisions.Rebuild = append(c.decisions.Rebuild, "top", "sent")
				err = p.migrate(c.decisions)
			}
			p.files.must(err)
			p.files.appendTo("a.jsonl", []byte("{\"id\":3,\"v\":0}\n"))
			p.files.must(p.runBounded(p.files.dir))
			withStore(t, p.files.dir, func(snap *pebblestate.Snapshot) {
				columns, rows := stored(t, snap, "top")
				sent := written(t, filepath.Join(p.files.dir, "sent"), columns)
				if want := map[string]int{"[3]": 1}; !maps.Equal(rows, want) || !maps.Equal(sent, want) {
					t.Errorf("the view has %v and the sink %v, want %v", rows, sent, want)
				}
			})
		})
	}
}
