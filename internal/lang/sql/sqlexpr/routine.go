package sqlexpr

import (
	"slices"
	"strings"
	"sync"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
)

// Routines has the functions that a file declares, with the overloads of each name. The Schema of a name is never empty.
type Routines map[relname.Name][]*Routine

// Routine is a function that a file declares. Only a call checks it, so a dump can have functions of any kind.
type Routine struct {
	// Statement is nil for an aggregate.
	Statement *ast.CreateFunctionStmt
	// SearchPath is for the names in the statement.
	SearchPath []string
	// OwnPath is the search path that the function sets while it runs, or nil.
	OwnPath *[]string
	Strict  bool
	// Setting names a parameter that the function sets, and that can change its result. It may be empty.
	Setting string
	// CreatedAt is the offset of the statement that has declared its first version.
	CreatedAt int

	params []*ast.Node
	file   *parse.File
	at     int
	body   func() (*ast.SelectStmt, *parse.Error)
}

// NewRoutine returns the function that a statement at an offset of a file declares.
func NewRoutine(file *parse.File, s *ast.CreateFunctionStmt, at int) *Routine {
	r := &Routine{Statement: s, CreatedAt: at, params: s.Parameters, file: file, at: at}
	r.body = sync.OnceValues(r.parseBody)
	return r
}

// NewAggregate returns the aggregate that a statement at an offset declares. Only its inputs are known.
func NewAggregate(s *ast.DefineStmt, at int) *Routine {
	r := &Routine{CreatedAt: at}
	if len(s.Args) > 0 {
		r.params = s.Args[0].GetList().GetItems()
	}
	for _, n := range s.Definition {
		option := n.GetDefElem()
		if t := option.GetArg().GetTypeName(); t != nil && option.Defname == "basetype" { // the old syntax
			p := &ast.FunctionParameter{ArgType: t, Mode: ast.FunctionParameterMode_FUNC_PARAM_IN}
			r.params = []*ast.Node{{Node: &ast.Node_FunctionParameter{FunctionParameter: p}}}
		}
	}
	return r
}

// Find returns the full names that a name can refer to, in the order of a search path.
func (all Routines) Find(list []*ast.Node, searchPath []string) (found []relname.Name) {
	if len(all) == 0 {
		return nil
	}
	parts := parse.Names(list)
	if len(parts) > 1 {
		searchPath = parts[len(parts)-2 : len(parts)-1]
	} else if searchPath == nil {
		searchPath = []string{relname.Public}
	}
	for _, schema := range searchPath {
		name := relname.Name{Schema: schema, Name: parts[len(parts)-1]}
		if len(all[name]) > 0 && !slices.Contains(found, name) {
			found = append(found, name)
		}
	}
	return found
}

func (all Routines) names() (names []string) {
	for name, overloads := range all { // order: sorted below
		if len(overloads) > 0 {
			names = append(names, name.String())
		}
	}
	slices.Sort(names)
	return names
}

// HasInputsOf reports whether the inputs of two functions have the same types.
func (r *Routine) HasInputsOf(other *Routine) bool {
	return slices.EqualFunc(r.Inputs(), other.Inputs(), func(a, b *ast.FunctionParameter) bool {
		return SameTypeName(a.ArgType, b.ArgType)
	})
}

// Inputs returns the parameters for which a call has arguments.
func (r *Routine) Inputs() []*ast.FunctionParameter {
	return r.parameters(ast.FunctionParameterMode_FUNC_PARAM_DEFAULT, ast.FunctionParameterMode_FUNC_PARAM_IN,
		ast.FunctionParameterMode_FUNC_PARAM_INOUT, ast.FunctionParameterMode_FUNC_PARAM_VARIADIC)
}

func (r *Routine) outputs() []*ast.FunctionParameter {
	return r.parameters(ast.FunctionParameterMode_FUNC_PARAM_OUT, ast.FunctionParameterMode_FUNC_PARAM_INOUT,
		ast.FunctionParameterMode_FUNC_PARAM_TABLE)
}

func (r *Routine) parameters(modes ...ast.FunctionParameterMode) (all []*ast.FunctionParameter) {
	for _, n := range r.params {
		if p := n.GetFunctionParameter(); slices.Contains(modes, p.Mode) {
			all = append(all, p)
		}
	}
	return all
}

// result returns the type of the result, or nil if the function has several outputs or none.
func (r *Routine) result() *ast.TypeName {
	switch outputs := r.outputs(); len(outputs) {
	case 0:
		return r.Statement.ReturnType
	case 1:
		return outputs[0].ArgType
	}
	return nil
}

func (r *Routine) option(name string) *ast.DefElem {
	for _, n := range r.Statement.Options {
		if n.GetDefElem().Defname == name {
			return n.GetDefElem()
		}
	}
	return nil
}

func (r *Routine) language() string {
	return strings.ToLower(r.option("language").GetArg().GetString_().GetSval())
}

func (r *Routine) isPLpgSQL() bool { return r.language() == "plpgsql" }

func (r *Routine) unsupported(hint, message string) *parse.Error {
	return &parse.Error{Code: pgerror.FeatureNotSupported, Offset: r.at, Msg: message, Hint: hint}
}

// parseBody returns the body as a query.
func (r *Routine) parseBody() (*ast.SelectStmt, *parse.Error) {
	all, err := r.statements()
	switch {
	case err != nil:
		return nil, err
	case r.Setting != "":
		return nil, r.unsupported("remove the clause; AT TIME ZONE and to_char need no setting",
			"the clause SET "+r.Setting+" is not supported")
	case len(all) == 1 && all[0].GetSelectStmt() != nil:
		return all[0].GetSelectStmt(), nil
	case len(all) == 1 && all[0].GetReturnStmt() != nil:
		target := &ast.ResTarget{Val: all[0].GetReturnStmt().Returnval, Location: int32(r.at)}
		return selectOf(&ast.Node{Node: &ast.Node_ResTarget{ResTarget: target}}), nil
	}
	return nil, r.unsupported("keep only the query that computes the result", "the body must be one SELECT or RETURN")
}

func selectOf(target *ast.Node) *ast.SelectStmt {
	return &ast.SelectStmt{
		TargetList: []*ast.Node{target}, Op: ast.SetOperation_SETOP_NONE, LimitOption: ast.LimitOption_LIMIT_OPTION_DEFAULT,
	}
}

func (r *Routine) statements() ([]*ast.Node, *parse.Error) {
	as, body := r.option("as"), r.Statement.SqlBody
	texts := parse.Names(as.GetArg().GetList().GetItems())
	switch {
	case len(body.GetList().GetItems()) > 0: // BEGIN ATOMIC
		return body.GetList().Items[0].GetList().GetItems(), nil
	case body != nil:
		return []*ast.Node{body}, nil
	case len(texts) == 0 || r.language() == "":
		return nil, r.unsupported("as in LANGUAGE sql AS 'SELECT $1 + 1'", "the body or its language is missing")
	case r.language() == "sql":
		return r.file.SQLBody(texts[0], int(as.Location))
	case r.isPLpgSQL():
		return r.file.PLpgSQLBody(texts[0], int(as.Location))
	}
	return nil, r.unsupported("write it in SQL, or register a Go function of this name",
		"the language "+r.language()+" is not supported")
}
