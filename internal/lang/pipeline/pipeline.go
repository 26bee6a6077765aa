package pipeline

import (
	"os"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/expr"
	"github.com/tridentd/tridentd/internal/plan"
)

// Options configure how a pipeline file is read. spec.Options documents them.
type Options struct {
	Env       func(name string) (string, bool)
	Dir       string
	Functions []Func
}

// LookupEnv returns Env or its default.
func (o *Options) LookupEnv() func(string) (string, bool) {
	if o.Env == nil {
		return os.LookupEnv
	}
	return o.Env
}

// Parse checks the pipeline in src, which is written in the given language. Messages use name as the file name.
func Parse(l Language, name string, src []byte, opts Options) (*Pipeline, error) {
	spelling := new(decl.ColumnSpelling)
	p, err := parse(l, name, src, opts, spelling, Choices{})
	if err != nil && spelling.Differs {
		// A header line spells some columns differently than the pipeline does. Retry with the pipeline's spelling. The
		// header's own spelling is tried first, so that a pipeline that is valid with it keeps its meaning.
		spelling.AsPipeline = true
		p, err = parse(l, name, src, opts, spelling, Choices{})
	}
	if err == nil {
		src = slices.Clone(src)
		p.reparse = keepingLast(func(kept Choices) (*Pipeline, error) {
			return parse(l, name, src, opts, new(*spelling), kept)
		})
	}
	return p, err
}

// keepingLast wraps reparse in a cache of its last result. A start or a reload makes several checks, which all compile
// the pipeline with the same choices.
func keepingLast(reparse func(Choices) (*Pipeline, error)) func(Choices) (*Pipeline, error) {
	var last atomic.Pointer[Pipeline]
	return func(kept Choices) (*Pipeline, error) {
		kept.Copies = nil // only compileWith needs them
		if p := last.Load(); p != nil && reflect.DeepEqual(p.Binder.Kept, kept) {
			return new(*p), nil
		}
		kept.QueryPlans = slices.Clone(kept.QueryPlans) // the caller may change its lists
		kept.Adopted = slices.Clone(kept.Adopted)
		p, err := reparse(kept)
		if err != nil {
			return nil, err
		}
		last.Store(p)
		return new(*p), nil // return a copy, because retype modifies the result
	}
}

// parse reads and checks a file with one spelling of its columns. kept holds the choices that an existing store
// requires. upserting names the sinks that upsert without the setting `changes`.
func parse(
	l Language, name string, src []byte, opts Options, spelling *decl.ColumnSpelling, kept Choices, upserting ...string,
) (*Pipeline, error) {
	r, err := diag.NewReporter(name, src, l.Dialect)
	if err != nil {
		return nil, err
	}
	functions, wrong := opts.functions(name)
	if len(wrong) > 0 {
		return nil, wrong
	}
	f := &File{
		ExprReader: &decl.ExprReader{Reporter: r, Parser: expr.Parser{Functions: functions}},
		Env:        opts.LookupEnv(), dir: opts.Dir, Kept: kept, upserting: upserting,
	}
	d, c, err := l.Read(f)
	if err != nil {
		return nil, err
	}
	d.ReadFiles(f.ExprReader, src, spelling)
	d.KeepDefaults(kept.KeptDefaults)
	p := &Pipeline{Decl: d, Binder: newBinder(f.ExprReader, d, kept), Computation: c, functions: functions}
	p.compiling = new(sync.Mutex)
	p.parseOther = func(text string) (*Pipeline, error) { return Parse(l, name, []byte(text), opts) }
	c.Bind(p.Binder)
	if len(upserting) == 0 && len(p.Binder.needUpserts) > 0 {
		// Only binding shows which streams can delete rows, and a sink that upserts needs steps of its own.
		return parse(l, name, src, opts, spelling, kept, p.Binder.needUpserts...)
	}
	d.Connect(r)
	p.checkCluster()
	p.checkDelivery()
	if r.Failed() {
		return nil, r.Err()
	}
	c.Finish()
	p.checkExternalStates()
	p.checkReplicated()
	if r.Failed() {
		return nil, r.Err()
	}
	p.fillCatalog()
	p.noteUnreplayable()
	return p, nil
}

// Pipeline is a checked pipeline. Its meaning does not change after parsing. Compiling it updates caches in Binder and
// Computation, which a mutex guards.
type Pipeline struct {
	Decl        *decl.Declaration
	Binder      *Binder
	Computation Computation

	functions *scalar.Functions
	reparse   func(Choices) (*Pipeline, error) // parses the same text with other choices
	// parseOther reads another version of the file.
	parseOther func(text string) (*Pipeline, error)
	// compiling guards the caches of Binder and Computation, because a reader can compile while the run does. Copies of
	// the pipeline share it.
	compiling *sync.Mutex
}

// Name is the pipeline's name.
func (p *Pipeline) Name() string { return p.Decl.Name }

// Dir is the directory that relative paths in the file are relative to.
func (p *Pipeline) Dir() string { return p.Decl.Dir }

// Notes returns remarks about the pipeline that are not errors.
func (p *Pipeline) Notes() []string { return slices.Clone(p.Decl.Notes) }

// Plan is Compile, under the name that engine.FromSpec needs.
func (p *Pipeline) Plan() (*plan.Plan, error) { return p.Compile() }
