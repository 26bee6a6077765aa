package yaml

import (
	"os"
	"slices"

	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/lang/expr"
	"github.com/tridentd/tridentd/internal/plan/released"
)

// Options configure how a pipeline file is read. spec.Options documents them.
type Options struct {
	Env       func(name string) (string, bool)
	Dir       string
	Functions []Func
}

// lookupEnv returns Env or its default.
func (o *Options) lookupEnv() func(string) (string, bool) {
	if o.Env == nil {
		return os.LookupEnv
	}
	return o.Env
}

// parseIn checks the pipeline in src, which is written in the given language. Messages use name as the file name.
func parseIn(l language, name string, src []byte, opts Options) (*Pipeline, error) {
	spelling := new(columnSpelling)
	p, err := parse(l, name, src, opts, spelling, choices{})
	if err != nil && spelling.differs {
		// The names of a header line are tried as written first, so that a valid pipeline keeps its meaning.
		spelling.asPipeline = true
		p, err = parse(l, name, src, opts, spelling, choices{})
	}
	if err == nil {
		src = slices.Clone(src)
		p.reparse = func(kept choices) (*Pipeline, error) {
			return parse(l, name, src, opts, new(*spelling), kept)
		}
	}
	return p, err
}

// parse reads a file once. kept gives some of its parts the meaning that they have in a store.
func parse(l language, name string, src []byte, opts Options, spelling *columnSpelling, kept choices) (*Pipeline, error) {
	r, err := reportOn(name, src, l.dialect)
	if err != nil {
		return nil, err
	}
	functions, wrong := opts.functions(name)
	if len(wrong) > 0 {
		return nil, wrong
	}
	f := &pipelineFile{
		exprReader: &exprReader{reporter: r, parser: expr.Parser{Functions: functions}},
		env:        opts.lookupEnv(), dir: opts.Dir, kept: kept,
	}
	d, c, err := l.read(f)
	if err != nil {
		return nil, err
	}
	d.readFiles(f.exprReader, src, spelling)
	p := &Pipeline{m: d, binder: newBinder(f.exprReader, d, kept), computation: c, functions: functions}
	c.Bind(p.binder)
	d.connect(r)
	p.checkCluster()
	p.checkDelivery()
	if r.failed() {
		return nil, r.err()
	}
	c.Finish()
	p.checkOutside()
	if r.failed() {
		return nil, r.err()
	}
	p.fillCatalog()
	p.noteOutside()
	return p, nil
}

// Pipeline is a checked pipeline. It is immutable.
type Pipeline struct {
	m           *declaration
	binder      *binder
	computation computation

	functions *scalar.Functions
	reparse   func(choices) (*Pipeline, error) // see parse
}

// Name is the pipeline's name.
func (p *Pipeline) Name() string { return p.m.name }

// Dir is the directory that relative paths in the file are relative to.
func (p *Pipeline) Dir() string { return p.m.dir }

// Notes returns remarks about the pipeline that are not errors.
func (p *Pipeline) Notes() []string { return slices.Clone(p.m.notes) }

// Plan compiles the pipeline into a new plan, which is for this module's own use. engine.Pipeline.Plan lists the
// members that other programs may read.
func (p *Pipeline) Plan() (*released.Plan, error) {
	pl, err := p.compile()
	return released.Of(pl), err
}
