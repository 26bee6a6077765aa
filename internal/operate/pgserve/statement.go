package pgserve

import (
	"context"
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
	"github.com/tridentd/tridentd/internal/operate/adhoc"
	"github.com/tridentd/tridentd/internal/operate/pgvalue"
)

// statement is a prepared statement. It keeps its text and its types, but no plan: the engine's cache has that, once
// for all sessions. So its memory is known, and it follows changes of the pipeline and of the session's settings.
type statement struct {
	text  string
	given []sqlfunc.Type // see command.given
	// inSQL says that text is a PREPARE statement.
	inSQL bool

	params  []sqlfunc.Type
	oids    []uint32       // of params, as the client has declared them
	columns []adhoc.Column // nil if it returns no rows
}

func (st *statement) cost(name string) int64 {
	return int64(objectCost + len(name) + len(st.text) + columnCost*(len(st.params)+len(st.columns)))
}

func (s *session) statement(name string) (*statement, error) {
	if st := s.statements[name]; st != nil {
		return st, nil
	}
	return nil, failure(pgerror.InvalidStatementName, "prepared statement %q does not exist", name)
}

func (s *session) addStatement(name string, st *statement) error {
	if s.statements[name] != nil {
		return failure(pgerror.DuplicateStatement, "prepared statement %q already exists", name)
	}
	if most := s.server.limits.statements; name != "" && len(s.statements) >= most {
		return failure(pgerror.ProgramLimitExceeded, "a session can have at most %d prepared statements", most).
			withHint("deallocate some, or make the driver's statement cache smaller")
	}
	if err := s.memory.take(st.cost(name)); err != nil {
		return err
	}
	s.statements[strings.Clone(name)] = st
	return nil
}

func (s *session) dropStatement(name string) {
	if st := s.statements[name]; st != nil {
		s.memory.give(st.cost(name))
		delete(s.statements, name)
	}
}

func (s *session) dropNamedStatements() {
	for name := range s.statements {
		if name != "" {
			s.dropStatement(name)
		}
	}
}

// commandOf returns the command of a statement, or nil if its text is empty.
func (s *session) commandOf(ctx context.Context, st *statement) (*command, error) {
	if err := s.followEnums(st); err != nil {
		return nil, err
	}
	all, err := s.commandsOf(ctx, st.text, st.given)
	switch {
	case err != nil || len(all) == 0:
		return nil, err
	case len(all) > 1:
		return nil, failure(pgerror.SyntaxError, "cannot insert multiple commands into a prepared statement")
	}
	if st.inSQL {
		all[0].node = all[0].node.GetPrepareStmt().Query
	}
	return all[0], s.mayRun(all[0])
}

// followEnums gives the parameters of a statement the labels that their enums have now.
func (s *session) followEnums(st *statement) error {
	if !slices.ContainsFunc(st.params, func(t sqlfunc.Type) bool { return t.Elem().IsEnum() }) {
		return nil
	}
	v, err := s.peek()
	if err != nil {
		return err
	}
	defer v.release()
	st.params = v.catalog.Source.CurrentTypes(st.params)
	st.given = v.catalog.Source.CurrentTypes(st.given)
	return nil
}

// binder returns what resolves the types and the casts of a command.
func (s *session) binder(c *command, v *view) *sqlexpr.Binder {
	b := &sqlexpr.Binder{File: c.file, Types: v.catalog.Source.Types}
	s.environment(v).Configure(b)
	return b
}

// bindQuery gives a command the plan of its query.
func (s *session) bindQuery(ctx context.Context, c *command) error {
	if err := s.awaitViews(ctx, c); err != nil {
		return err
	}
	v, err := s.peek()
	if err != nil {
		return err
	}
	defer v.release()
	return s.prepare(ctx, c, v)
}

// analyze finds the parameters and the results of a statement. c is its command.
func (s *session) analyze(ctx context.Context, st *statement, c *command) error {
	var inferred []sqlfunc.Type
	if c != nil {
		if c.plan == nil && c.query() != nil {
			err := s.bindQuery(ctx, c)
			if s.findsNewView(ctx, c, err) {
				err = s.bindQuery(ctx, c)
			}
			if err != nil {
				return err
			}
		}
		if c.plan != nil {
			inferred = c.plan.Params
		}
		var err error
		if st.columns, err = s.resultOf(c); err != nil {
			return err
		}
	}
	st.params = make([]sqlfunc.Type, max(len(st.given), len(inferred)))
	copy(st.params, st.given)
	copy(st.params, inferred)
	st.oids = append(st.oids, make([]uint32, len(st.params)-len(st.oids))...)
	for i := range st.params {
		if st.params[i] == (sqlfunc.Type{}) {
			st.params[i] = sqlfunc.Text
		}
		if i >= len(st.given) || st.given[i] == (sqlfunc.Type{}) || st.oids[i] == 0 {
			st.oids[i] = pgvalue.OID(st.params[i])
		}
	}
	return nil
}

// resultOf returns the columns of a command that has its plan, or nil if it returns no rows.
func (s *session) resultOf(c *command) ([]adhoc.Column, error) {
	if c.isQuery() {
		return append([]adhoc.Column{}, c.plan.Columns...), nil
	}
	switch n := c.node.Node.(type) {
	case *ast.Node_VariableShowStmt:
		return shownColumns(n.VariableShowStmt.Name), nil
	case *ast.Node_FetchStmt:
		if cursor := s.portals[n.FetchStmt.Portalname]; cursor != nil && !n.FetchStmt.Ismove {
			return cursor.promised, nil
		}
	case *ast.Node_ExecuteStmt:
		st, err := s.statement(n.ExecuteStmt.Name)
		if err != nil {
			return nil, err
		}
		return st.columns, nil
	}
	return nil, nil
}

// prepareCommand runs PREPARE.
func (s *session) prepareCommand(ctx context.Context, c *command, n *ast.PrepareStmt) error {
	st := &statement{text: strings.Clone(c.source()), inSQL: true}
	if writes(n.Query) {
		return readOnly("statement")
	}
	v, err := s.peek()
	if err != nil {
		return err
	}
	b := s.binder(c, v)
	v.release()
	for _, name := range n.Argtypes {
		t, ok := b.Type(name.GetTypeName())
		if !ok {
			return b.Errors()[0]
		}
		st.given = append(st.given, t.Plain())
	}
	if err := s.analyze(ctx, st, &command{file: c.file, node: n.Query, given: st.given}); err != nil {
		return err
	}
	return s.addStatement(n.Name, st)
}

// executed returns the command and the arguments of EXECUTE.
func (s *session) executed(ctx context.Context, c *command, n *ast.ExecuteStmt) (*command, []sqlfunc.Value, error) {
	st, err := s.statement(n.Name)
	if err != nil {
		return nil, nil, err
	}
	if len(n.Params) != len(st.params) {
		return nil, nil, failure(pgerror.SyntaxError,
			"prepared statement %q has %d parameters, not %d", n.Name, len(st.params), len(n.Params))
	}
	target, err := s.commandOf(ctx, st)
	switch {
	case err != nil:
		return nil, nil, err
	case target == nil || !target.isQuery():
		return nil, nil, failure(pgerror.FeatureNotSupported, "EXECUTE is supported only for a query")
	}
	args, err := s.evaluate(ctx, c, n.Params, st.params)
	return target, args, err
}

// evaluate computes expressions of a command, and converts them to the given types.
func (s *session) evaluate(ctx context.Context, c *command, exprs []*ast.Node, types []sqlfunc.Type) ([]sqlfunc.Value, error) {
	if len(exprs) == 0 {
		return nil, nil
	}
	list := &command{file: c.file, node: selectOf(exprs, nil)}
	v, err := s.planned(ctx, list, nil)
	if err != nil {
		return nil, err
	}
	defer v.release()
	codec, args := s.codec(v), make([]sqlfunc.Value, len(types))
	for i, t := range types {
		args[i] = sqlfunc.Null(t)
	}
	return args, v.engine.Run(ctx, v.snap, list.plan, nil, s.tx.began, func(row []value.Value) error {
		for i, t := range types {
			given, err := constantOf(codec, row[i], list.plan.Columns[i].Type)
			if err != nil {
				return err
			}
			if exprs[i].GetAConst() != nil && given.Type == sqlfunc.Text { // a string or NULL has no type of its own
				given.Type = sqlfunc.Unknown
			}
			if args[i], err = assigned(s.binder(c, v), given, t, parse.Location(exprs[i])); err != nil {
				return err
			}
		}
		return nil
	})
}

// constantOf returns a value of a query's result as a constant.
func constantOf(codec pgvalue.Codec, v value.Value, t sqlfunc.Type) (sqlfunc.Value, error) {
	if v.IsNull() || t.Kind != sqlfunc.Numeric.Kind {
		return sqlfunc.Constant(t, v.Clone()), nil
	}
	text, err := codec.Encoder(t, false)(nil, v) // a result has its numerics as text
	if err != nil {
		return sqlfunc.Value{}, err
	}
	return codec.Decode(text, t, false)
}

// assigned converts a constant to the type of a parameter, as if it were stored in a column of that type.
func assigned(b *sqlexpr.Binder, v sqlfunc.Value, to sqlfunc.Type, at int) (_ sqlfunc.Value, err error) {
	v = b.Cast(v, to, sqlfunc.Assignment, at)
	if v.Bad() {
		return v, b.Errors()[0]
	}
	v.X, err = scalar.Evaluate(v.X)
	return v, err
}

// selectOf returns the tree of a SELECT. from may be nil.
func selectOf(results []*ast.Node, from *ast.RangeVar) *ast.Node {
	stmt := &ast.SelectStmt{Op: ast.SetOperation_SETOP_NONE, LimitOption: ast.LimitOption_LIMIT_OPTION_DEFAULT}
	for _, r := range results {
		stmt.TargetList = append(stmt.TargetList, &ast.Node{Node: &ast.Node_ResTarget{ResTarget: &ast.ResTarget{Val: r}}})
	}
	if from != nil {
		stmt.FromClause = []*ast.Node{{Node: &ast.Node_RangeVar{RangeVar: from}}}
	}
	return &ast.Node{Node: &ast.Node_SelectStmt{SelectStmt: stmt}}
}

func (s *session) deallocate(n *ast.DeallocateStmt) (tag string, err error) {
	if n.Isall {
		s.dropNamedStatements()
		return "DEALLOCATE ALL", nil
	}
	_, err = s.statement(n.Name)
	s.dropStatement(n.Name)
	return "DEALLOCATE", err
}
