package adhoc

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/quota"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/operate/adhoc/execute"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
)

// Env is what a session adds to the binding of its statements. It must not change once a statement has it.
type Env struct {
	// Key is equal for sessions that bind equally. They share their plans.
	Key       string
	Relations []*Supplied
	// Configure, if set, is called before each binding. If it returns a function, that is called afterwards, and
	// reports whether values of the session have become constants. Such a statement is bound again for each run.
	Configure func(*sqlexpr.Binder) (volatile func() bool)
}

// Supplied is a relation whose rows a session supplies.
type Supplied struct {
	*sqlquery.Relation
	// Rows returns the values in the representation of their types. It is called whenever a query reads them.
	Rows func() [][]value.Value
}

// Prepared is a statement that can be run any number of times, also concurrently. Callers must not modify it.
type Prepared struct {
	Params  []sqlfunc.Type
	Columns []Column
	// Size estimates the memory that it holds, in bytes.
	Size int64

	statement
	compiled atomic.Pointer[compiled] // for the catalog that it has last run on
}

// Column is a column of a result. Several may have the same name.
type Column struct {
	Name string
	Type sqlfunc.Type
}

// statement is what is compiled.
type statement struct {
	file  *parse.File
	query *ast.SelectStmt
	env   *Env
	form  form
	// within is that of query.SQLRequest. The plan of a statement that has it is not shared.
	within *query.Selection
	// explains says that the result is the plan of the query. With analyzes, the query also runs.
	explains, analyzes bool
	hidesCosts         bool
}

// form says in which representation a statement returns its values.
type form uint8

const (
	// typed is the representation of each value's type, except that a numeric is its text.
	typed form = iota
	// shown is sqlfunc.Output, which views store.
	shown
)

// Prepare compiles a SELECT or an EXPLAIN of a file. given has the types of the first parameters, where they are not
// zero; the others are inferred. env may be nil. The error for a mistake in the statement wraps a *parse.Error.
func (e *Engine) Prepare(
	ctx context.Context, snap *pebblestate.Snapshot, file *parse.File, stmt *ast.Node, given []sqlfunc.Type, env *Env,
) (*Prepared, error) {
	c, err := e.Catalog(snap)
	if err != nil {
		return nil, err
	}
	return e.prepare(ctx, c, statement{file: file, env: env}, stmt, given)
}

// Cached returns what Prepare has returned for a text that is one statement, or nil if that is no longer known.
func (e *Engine) Cached(snap *pebblestate.Snapshot, text string, given []sqlfunc.Type, env *Env) *Prepared {
	c, err := e.Catalog(snap)
	if err != nil {
		return nil // Prepare reports it
	}
	return c.plans.get(keyOf(text, given, env, typed)).in(env)
}

// Explains reports whether the statement is an EXPLAIN.
func (p *Prepared) Explains() bool { return p.explains }

// Warnings says what a reader should know about the statement and its tables.
func (p *Prepared) Warnings(ctx context.Context, snap *pebblestate.Snapshot) ([]string, error) {
	return p.compiled.Load().warnings(ctx, snap)
}

// in returns the same statement for the session with the given environment. It returns nil if p is nil.
func (p *Prepared) in(env *Env) *Prepared {
	if p == nil || p.env == env {
		return p
	}
	own := &Prepared{Params: p.Params, Columns: p.Columns, Size: p.Size, statement: p.statement}
	own.env = env
	own.compiled.Store(p.compiled.Load())
	return own
}

func (e *Engine) prepare(ctx context.Context, c *Catalog, s statement, stmt *ast.Node, given []sqlfunc.Type) (_ *Prepared, err error) {
	defer guard(&err)
	key := keyOf(s.file.Text, given, s.env, s.form)
	shared := len(s.file.Statements) == 1 && s.file.Statements[0].Stmt == stmt && s.within == nil
	if shared {
		if p := c.plans.get(key); p != nil {
			return p.in(s.env), nil
		}
	}
	if err := s.read(stmt); err != nil {
		return nil, err
	}
	q, err := e.compileGeneric(ctx, c, &s, given)
	if err != nil {
		return nil, err
	}
	p := &Prepared{Params: q.params, Columns: q.columns, Size: q.size + s.file.Size(), statement: s}
	p.compiled.Store(q)
	if shared && !q.ofSession && q.plan != nil {
		c.plans.put(key, p.in(nil))
	}
	return p, nil
}

var errNoQuery = execute.Invalid(pgerror.New(pgerror.FeatureNotSupported,
	"a query is one SELECT, and cannot change anything"), "write SELECT columns FROM state")

// read finds the query of a statement.
func (s *statement) read(stmt *ast.Node) error {
	if x := stmt.GetExplainStmt(); x != nil {
		s.explains, stmt = true, x.Query
		if err := s.readExplainOptions(x.Options); err != nil {
			return err
		}
	}
	s.query = stmt.GetSelectStmt()
	if s.query == nil {
		return errNoQuery
	}
	return nil
}

// compileGeneric compiles a statement for any values of its parameters. If it needs those to be constants, the result
// has the types but no plan.
func (e *Engine) compileGeneric(ctx context.Context, c *Catalog, s *statement, given []sqlfunc.Type) (*compiled, error) {
	return e.compiling(ctx, s, func(limit *scalar.Limit) (*compiled, error) {
		b := binding{statement: s, catalog: c, limit: limit, now: time.Now()}
		params := sqlexpr.GenericParameters(given)
		bound, err := b.bind(params)
		if params.Inferred() {
			params = sqlexpr.GenericParameters(params.Types())
			bound, err = b.bind(params)
		}
		generic := err == nil && !b.volatile && !params.Deferred()
		if err != nil && params.Used() {
			bound, err = b.bind(sqlexpr.NullParameters(params.Types()))
		}
		if err != nil {
			return nil, err
		}
		q := b.describe(bound)
		q.params = params.Types()
		if generic {
			return q, b.plan(q, bound)
		}
		q.tables = b.tablesOf(bound)
		return q, nil
	})
}

// compileFor compiles a statement for one run.
func (e *Engine) compileFor(ctx context.Context, c *Catalog, s *statement, args []sqlfunc.Value, now time.Time) (*compiled, error) {
	return e.compiling(ctx, s, func(limit *scalar.Limit) (*compiled, error) {
		b := binding{statement: s, catalog: c, limit: limit, now: now}
		bound, err := b.bind(sqlexpr.ConstantParameters(args))
		if err != nil {
			return nil, err
		}
		q := b.describe(bound)
		return q, b.plan(q, bound)
	})
}

// longText is the size of a statement from which compiling it is long work.
const longText = 16 << 10

// compiling calls compile with a limit that ctx ends. The evaluation of one constant does not check that limit, and can
// take a second. So compile has a goroutine of its own, which the reader does not wait for once ctx has ended.
func (e *Engine) compiling(ctx context.Context, s *statement, compile func(*scalar.Limit) (*compiled, error)) (*compiled, error) {
	var (
		limit scalar.Limit
		q     *compiled
		err   error
		done  = make(chan struct{})
	)
	go func() {
		defer close(done)
		defer guard(&err)
		q, err = e.withinLimits(ctx, s, &limit, compile)
	}()
	select {
	case <-ctx.Done():
		limit.Stop()
		return nil, context.Cause(ctx)
	case <-done:
		return q, cmp.Or(context.Cause(ctx), err)
	}
}

// withinLimits calls compile once it has its memory and, for a long text, a turn.
func (e *Engine) withinLimits(
	ctx context.Context, s *statement, limit *scalar.Limit, compile func(*scalar.Limit) (*compiled, error),
) (*compiled, error) {
	p := &planning{ctx: ctx, memory: quota.Open(e.limits.Memory().Enter(ctx))}
	defer p.memory.Release()
	if !p.Expect(int(s.file.Size())) { // the binder reports an expression only once it is whole
		return nil, p.refusal
	}
	if len(s.file.Text) >= longText {
		leave, err := e.limits.TakeTurn(ctx, execute.LongestTurn)
		if err != nil {
			return nil, err
		}
		defer leave()
	}
	limit.Memory = p
	q, err := compile(limit)
	return q, cmp.Or(p.refusal, err)
}

// ErrResultChanged is wrapped by the error of a prepared statement whose tables have changed so that its result has
// other types.
var ErrResultChanged = pgerror.New(pgerror.FeatureNotSupported, "cached plan must not change result type")

// current returns the generic plan of a statement, and compiles it again if the pipeline has changed.
func (e *Engine) current(ctx context.Context, snap *pebblestate.Snapshot, p *Prepared) (*compiled, error) {
	c, err := e.Catalog(snap)
	if err != nil {
		return nil, err
	}
	q := p.compiled.Load()
	if q.catalog != c {
		if q, err = e.compileGeneric(ctx, c, &p.statement, c.CurrentTypes(p.Params)); err != nil {
			return nil, err
		}
		if err := p.checkColumns(q); err != nil {
			return nil, err
		}
		p.compiled.Store(q)
	}
	return q, nil
}

// compiledFor returns the plan for one run of a statement.
func (e *Engine) compiledFor(
	ctx context.Context, snap *pebblestate.Snapshot, p *Prepared, args []sqlfunc.Value, now time.Time,
) (*compiled, error) {
	q, err := e.current(ctx, snap, p)
	if err != nil {
		return nil, err
	}
	c := q.catalog
	// A change of the pipeline may have given the parameters other types than the client has been told.
	if q.plan != nil && slices.EqualFunc(args, q.params, func(a sqlfunc.Value, t sqlfunc.Type) bool { return a.Type.Is(t) }) {
		return q, nil
	}
	args = slices.Clone(args)
	for i, a := range args {
		args[i].Type = c.currentType(a.Type)
	}
	if q, err = e.compileFor(ctx, c, &p.statement, args, now); err != nil {
		return nil, err
	}
	return q, p.checkColumns(q)
}

func (p *Prepared) checkColumns(q *compiled) error {
	same := func(a, b Column) bool { return a.Name == b.Name && q.catalog.currentType(a.Type).Is(b.Type) }
	if slices.EqualFunc(p.Columns, q.columns, same) {
		return nil
	}
	return execute.Invalid(ErrResultChanged, "the pipeline has changed: prepare the statement again")
}
