package sqlexpr

import (
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
)

// A call of an aggregate, a set-returning function or one that builds JSON shapes its query before the types of its
// arguments are known, so it is bound as the built-in one. This file refuses it if PostgreSQL may choose a declared one.

// argumentType is the type of an argument, which may be a whole row.
type argumentType struct {
	typ   sqlfunc.Type
	table string // the table of an anyRow, if it is known
}

// anyRow stands for the type of a row.
var anyRow = sqltype.Opaque("whole row")

func argumentTypes(args ...sqlfunc.Value) (all []argumentType) {
	for _, v := range args {
		all = append(all, argumentType{typ: v.Type})
	}
	return all
}

// CheckPopulateOverloads is checkOverloads for a RecordFunction that populates the rows of a table.
func (b *Binder) CheckPopulateOverloads(call *ast.FuncCall, f RecordFunction, table string) {
	b.checkOverloads(call, []argumentType{{anyRow, table}, {typ: f.Input}})
}

// CheckRecordOverloads is checkOverloads for any other RecordFunction. Its argument is a literal, or has the type that
// the built-in function takes.
func (b *Binder) CheckRecordOverloads(call *ast.FuncCall, f RecordFunction) {
	argument := f.Input
	if call.Args[0].GetAConst() != nil {
		argument = sqlfunc.Unknown
	}
	b.checkOverloadsOf(call, []sqlfunc.Type{f.Input}, []sqlfunc.Type{argument})
}

// CheckWindowOverloads is checkOverloads for a window function that is no aggregate.
func (b *Binder) CheckWindowOverloads(call *ast.FuncCall, s Scope) {
	rivals := slices.DeleteFunc(b.rivalsOf(call), rival.isPlain)
	if len(rivals) == 0 {
		return
	}
	if args := b.bindAll(call.Args, s); !anyBad(args...) {
		b.checkRivals(call, argumentTypes(args...), rivals)
	}
}

// checkAggregates reports a call of an ordinary function that may mean a declared aggregate. chosen is the declared
// function that fits best, or nil.
func (b *Binder) checkAggregates(call *ast.FuncCall, args []sqlfunc.Value, chosen *invocation) {
	if chosen == nil || !slices.EqualFunc(chosen.types, sqlfunc.Types(args), sqlfunc.Type.Is) {
		b.checkRivals(call, argumentTypes(args...), slices.DeleteFunc(b.rivalsOf(call), rival.isPlain))
	}
}

// checkOverloads reports a call of a built-in function that may mean a declared function or aggregate.
func (b *Binder) checkOverloads(call *ast.FuncCall, args []argumentType) {
	b.checkRivals(call, args, b.rivalsOf(call))
}

// checkHidden reports a call of an ordinary built-in function that may mean a declared one, because the search path has
// its schema before pg_catalog, or only the caller's path has it.
func (b *Binder) checkHidden(call *ast.FuncCall, args []sqlfunc.Value) {
	isHarmless := func(r rival) bool { return !r.isPlain() || !r.precedesCatalog && !r.onlyForCaller }
	b.checkRivals(call, argumentTypes(args...), slices.DeleteFunc(b.rivalsOf(call), isHarmless))
}

// precedesCatalog reports whether the routines and operators of a schema hide built-in ones with the same parameters.
func (b *Binder) precedesCatalog(schema string) bool {
	isEarlyIn := func(path []string) bool {
		catalog := max(slices.Index(path, "pg_catalog"), 0)
		return slices.Contains(path[:catalog], schema)
	}
	return isEarlyIn(b.SearchPath) || isEarlyIn(b.callerPath())
}

// rival is a routine that has the name of a call.
type rival struct {
	*Routine
	name            relname.Name
	precedesCatalog bool
	onlyForCaller   bool // its schema is in Binder.callerPath, but not in Binder.SearchPath
}

// isPlain reports whether it is neither an aggregate nor a window function.
func (r *Routine) isPlain() bool {
	isWindow := func(option *ast.Node) bool { return option.GetDefElem().GetDefname() == "window" }
	return r.Statement != nil && !slices.ContainsFunc(r.Statement.Options, isWindow)
}

// rivalsOf lists the routines that are visible to a call.
func (b *Binder) rivalsOf(call *ast.FuncCall) (all []rival) {
	own := b.Routines.Find(call.Funcname, b.SearchPath)
	isOwn := func(name relname.Name) bool { return slices.Contains(own, name) }
	others := slices.DeleteFunc(b.Routines.Find(call.Funcname, b.callerPath()), isOwn)
	for _, full := range slices.Concat(own, others) {
		for _, r := range b.Routines[full] {
			if !b.predates(int(call.Location), r.CreatedAt) {
				all = append(all, rival{
					Routine: r, name: full, precedesCatalog: b.precedesCatalog(full.Schema), onlyForCaller: !isOwn(full),
				})
			}
		}
	}
	return all
}

func (b *Binder) checkRivals(call *ast.FuncCall, args []argumentType, rivals []rival) {
	i := slices.IndexFunc(rivals, func(r rival) bool { return b.mayMean(call, args, r) })
	if i >= 0 {
		b.reportRival(call, rivals[i])
	}
}

// checkOverloadsOf is checkOverloads for a built-in function whose signature only the caller knows. params has the type
// that it takes for each argument.
func (b *Binder) checkOverloadsOf(call *ast.FuncCall, params, args []sqlfunc.Type) {
	for _, r := range b.rivalsOf(call) {
		if b.mayBeat(call, r, params, args) {
			b.reportRival(call, r)
			return
		}
	}
}

// mayBeat is mayMean for a built-in function with the given parameters.
func (b *Binder) mayBeat(call *ast.FuncCall, r rival, params, args []sqlfunc.Type) bool {
	in := &invocation{Routine: r.Routine}
	if !in.match(call) {
		return false
	}
	b.findParameterTypes(in)
	if slices.EqualFunc(in.types, params, sqlfunc.Type.Is) {
		takesDomain := func(i int) bool { return b.isBoundAsBase(r.Routine, r.Inputs()[i].ArgType) }
		return r.precedesCatalog || slices.ContainsFunc(in.positions, takesDomain)
	}
	if _, _, err := sqlfunc.ChooseOverload(r.name.Name, [][]sqlfunc.Type{in.types}, args); err != nil {
		return false
	}
	chosen, _, err := sqlfunc.ChooseOverload(r.name.Name, [][]sqlfunc.Type{params, in.types}, args)
	return err != nil || chosen == 1
}

func (b *Binder) reportRival(call *ast.FuncCall, r rival) {
	own := parse.Identifier(r.name.Schema) + "." + r.name.Name
	builtin := "pg_catalog." + r.name.Name + " if the built-in one is meant"
	hint := "write " + builtin
	if !IsBuiltIn(r.name.Name) {
		hint = "if a function is meant, cast the arguments to the types of its parameters"
	}
	switch at := int(call.Location); {
	case r.Statement == nil:
		b.Errorf(pgerror.FeatureNotSupported, at, hint,
			"this call fits %s, which is declared with CREATE AGGREGATE, and that is not supported", own)
	case !r.isPlain():
		b.Errorf(pgerror.FeatureNotSupported, at, hint,
			"this call fits %s, and user-defined window functions are not supported", own)
	default:
		b.Errorf(pgerror.FeatureNotSupported, at, "write "+own+", or "+builtin,
			"this call fits the declared function %s, which must be called with its schema", own)
	}
}

// IsBuiltIn reports whether a built-in function of any kind has a name.
func IsBuiltIn(name string) bool {
	isInCatalog := sqlfunc.Exists(name) || sqlfunc.IsAggregate(name) || sqlfunc.IsSetReturning(name)
	return isInCatalog || isSpecial(name)
}

// mayMean reports whether a routine fits a call, and no built-in function is known to take precedence.
func (b *Binder) mayMean(call *ast.FuncCall, args []argumentType, r rival) bool {
	in := &invocation{Routine: r.Routine}
	if call.AggWithinGroup { // the sorted values are arguments too
		call = &ast.FuncCall{Funcname: call.Funcname, Args: slices.Concat(call.Args, call.AggOrder)}
	}
	if len(call.Args) != len(args) || !in.match(call) {
		return false
	}
	isOfExtension := func(arg argumentType) bool { return arg.typ.IsExtension() }
	if isInOwnSchema(call) && !slices.ContainsFunc(args, isOfExtension) { // no built-in function is in that schema
		return true
	}
	b.findParameterTypes(in)
	winsTies := r.precedesCatalog && !slices.ContainsFunc(args, isOfExtension)
	types := make([]sqlfunc.Type, len(args))
	for i, arg := range args {
		written := r.Inputs()[in.positions[i]].ArgType
		types[i] = arg.typ
		if arg.typ.Elem() == anyRow && arg.typ.Array == in.types[i].Array && b.takesRow(r.Routine, written, arg.table) {
			types[i] = in.types[i]
		}
		winsTies = winsTies || b.isBoundAsBase(r.Routine, written)
	}
	return sqlfunc.Rivals(FuncName(call), in.types, types, winsTies)
}

// takesRow reports whether a parameter's type is that of the rows of a table or, if table is empty, may be that of a row.
func (b *Binder) takesRow(r *Routine, n *ast.TypeName, table string) bool {
	parts := parse.Names(n.Names)
	name := parts[len(parts)-1]
	if table == "" || name == "record" {
		_, builtIn := sqltype.BuiltIn(name)
		return !builtIn && b.signatureType(r, n).Elem().IsOpaque()
	}
	schemas := r.SearchPath
	if len(parts) > 1 {
		schemas = parts[len(parts)-2 : len(parts)-1]
	} else if schemas == nil {
		schemas = []string{relname.Public}
	}
	return slices.ContainsFunc(schemas, func(schema string) bool {
		return relname.Name{Schema: schema, Name: name}.String() == table
	})
}

// isBoundAsBase reports whether a parameter's type is a domain or varchar. Their values have only the base type here,
// so such a parameter may fit better than a built-in one of that type.
func (b *Binder) isBoundAsBase(r *Routine, n *ast.TypeName) bool {
	defer b.searching(r.SearchPath)()
	t, isNoDomain := b.NewCastType(n)
	return !isNoDomain || t.written == "varchar"
}
