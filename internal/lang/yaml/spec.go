package yaml

import (
	"os"
	"path/filepath"
	"slices"

	connect "github.com/tridentd/tridentd/connect/zookeeper"
	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/lang/expr"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/released"
)

// Options configure how a pipeline file is read.
type Options struct {
	// Env looks up environment variables; nil means os.LookupEnv.
	Env func(name string) (string, bool)
	// Dir is the base directory for relative paths in the file. It defaults to the file's directory for Load, and to
	// the working directory for Parse. Paths that the pipeline writes to are based on $TRIDENTD_OUTPUT_DIR instead, if
	// that is set and they do not exist in Dir.
	Dir string
	// Functions are Go functions that expressions may call in addition to the built-in ones.
	Functions []Func
}

func (o *Options) env() func(string) (string, bool) {
	if o.Env == nil {
		return os.LookupEnv
	}
	return o.Env
}

// Load reads and checks a pipeline file: one in SQL if its name ends in ".sql", and otherwise one in YAML. If its
// content is invalid, the error has type Problems.
func Load(path string, opts Options) (*Pipeline, error) {
	src, err := readFile(path)
	if err != nil {
		return nil, err
	}
	if opts.Dir == "" {
		opts.Dir = filepath.Dir(path)
	}
	return Parse(path, src, opts)
}

// Parse checks the pipeline in src. Messages use name as the file name, and its extension selects the
// language, as for Load.
func Parse(name string, src []byte, opts Options) (*Pipeline, error) {
	spelling := new(columnSpelling)
	p, err := parse(name, src, opts, spelling, uncorrected{})
	if err != nil && spelling.differs {
		// The names of a header line are tried as written first, so that a valid pipeline keeps its meaning.
		spelling.asPipeline = true
		p, err = parse(name, src, opts, spelling, uncorrected{})
	}
	if err == nil {
		src = slices.Clone(src)
		p.reparse = func(old uncorrected) (*Pipeline, error) {
			return parse(name, src, opts, new(*spelling), old)
		}
	}
	return p, err
}

// parse is Parse, except that the states in old keep the meaning of an earlier release.
func parse(name string, src []byte, opts Options, spelling *columnSpelling, old uncorrected) (*Pipeline, error) {
	r, err := reportOn(name, src)
	if err != nil {
		return nil, err
	}
	functions, wrong := opts.functions(name)
	if len(wrong) > 0 {
		return nil, wrong
	}
	tree := &treeParser{reporter: r, env: opts.env()}
	var root *node
	var script *sqlScript
	if isSQL(name) {
		script = readSQL(r, functions, old.chosen)
		root = script.settings(tree)
	} else {
		root = tree.parseTree(grammar())
	}
	if root == nil || tree.swallowed {
		return nil, r.problems().asError()
	}
	if err := redirectOutput(root, &opts); err != nil {
		return nil, err
	}
	b := &modeler{reporter: r, functions: expr.Parser{Functions: functions}}
	m := b.build(root, script)
	b.readSchemas(opts.Dir)
	m.readHeaders(opts.Dir, src, spelling)
	types := checkTypes(r, m, old)
	c := &checker{reporter: r, m: m, mirrored: map[string]string{}}
	p := &Pipeline{name: m.name, dir: opts.Dir, m: m, c: c, types: types, functions: functions}
	for _, s := range m.sources {
		p.connectors = append(p.connectors, c.connect(s))
	}
	for _, s := range m.statics {
		p.tables = append(p.tables, c.connectTable(s))
	}
	for _, s := range m.sinks {
		c.targets = append(c.targets, targetOf(c, connector.Sinks, s))
	}
	if m.dead != nil {
		c.dead = targetOf(c, connector.DeadLetters, m.dead.target)
	}
	c.outsideStores()
	p.keeper, p.journal = c.keeper(m.keeper), c.journal(m.journal)
	p.checkCluster()
	p.checkDelivery()
	if len(r.list) > 0 {
		return nil, r.problems().asError()
	}
	types.finish()
	if c.checkOutside(types.stateSchema); len(r.list) > 0 {
		return nil, r.problems().asError()
	}
	types.connect(p.planSources(), p.planStatics(), p.planSinks())
	m.noteOutside()
	p.notes = m.notes
	return p, nil
}

// Pipeline is a checked pipeline. It is immutable.
type Pipeline struct {
	name       string
	dir        string
	m          *model
	c          *checker
	types      *typeChecker
	connectors []sourceInput       // as m.sources
	tables     []sourceInput       // as m.statics
	keeper     *connect.Keeper     // nil: nothing keeps the record outside
	journal    plan.JournalService // nil: the store is only in the data directory
	notes      []string
	functions  *scalar.Functions
	reparse    func(uncorrected) (*Pipeline, error) // see parse
}

// Name is the pipeline's name.
func (p *Pipeline) Name() string { return p.name }

// Dir is the directory that relative paths in the file are relative to.
func (p *Pipeline) Dir() string { return p.dir }

// Notes returns remarks about the pipeline that are not errors.
func (p *Pipeline) Notes() []string { return slices.Clone(p.notes) }

// Plan compiles the pipeline into a new plan, which is for this module's own use. engine.Pipeline.Plan lists the
// members that other programs may read.
func (p *Pipeline) Plan() (*released.Plan, error) {
	pl, err := p.compile()
	return released.Of(pl), err
}

func (p *Pipeline) compile() (*plan.Plan, error) {
	pl, err := p.compileWith(nil)
	if err != nil {
		return nil, err
	}
	pl.Compiler = p.compileFor
	return pl, nil
}

// compileWith is compile for a store that has the named copies.
func (p *Pipeline) compileWith(copies []string) (*plan.Plan, error) {
	saves, err := p.planSavepoints()
	if err != nil {
		return nil, err
	}
	pl := p.types.compile(copies)
	if err := p.planDerivation(pl); err != nil {
		return nil, err
	}
	p.m.correctColumnNames(pl)
	pl.Name, pl.Batch, pl.Ledger, pl.Memory, pl.Savepoints = p.name, p.m.limits, p.m.ledger, p.m.memory, saves
	pl.Migration, pl.SpellMigration = p.m.migration, p.m.spellMigration
	pl.Text, pl.Definition, pl.Lines = p.text(), p.definition(), p.lines()
	pl.Coordination, pl.Dead, pl.Report = p.planKeeper(), p.planDead(), p.types.report
	if p.journal != nil {
		if err := pl.SetJournal(p.journal, p.dir); err != nil {
			return nil, err
		}
	}
	if err := p.planCluster(pl); err != nil {
		return nil, err
	}
	if err := p.planOutside(pl); err != nil {
		return nil, err
	}
	for _, q := range pl.Queries {
		pl.Lines = append(pl.Lines, q.Lines...)
	}
	p.correctSchemas(pl)
	p.correctSinkValues(pl)
	p.planTransactions(pl)
	p.watchColumns(pl)
	if p.m.sql == nil { // no release has run a pipeline in SQL with another meaning
		p.planRetraction(pl)
		p.planCorrections(pl)
	}
	pl.SetStepPolicies(p.m.stepPolicies())
	pl.SetRejectedRetention(p.m.rejected)
	return pl, nil
}
