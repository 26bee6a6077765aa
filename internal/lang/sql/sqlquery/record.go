package sqlquery

import (
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
)

// records binds a function in FROM that makes rows from JSON objects. The columns are nil after a mistake.
func (s *scope) records(f sqlexpr.RecordFunction, call *ast.FuncCall, definitions []*ast.Node) (r relation) {
	name, at := sqlexpr.FuncName(call), int(call.Location)
	var table *Relation
	switch {
	case f.Populates && len(call.Args) == 2 && definitions == nil:
		table = s.tableOfNull(call.Args[0])
	case !f.Populates && (len(call.Args) != 1 || definitions == nil):
		s.Errorf(pgerror.SyntaxError, at, "as in "+name+"(doc) AS r (a integer, b text)",
			"%s needs one argument, and the definitions of its columns", name)
		return r
	}
	if f.Populates && table == nil {
		s.Errorf(pgerror.FeatureNotSupported, at,
			"as in "+name+"(NULL::orders, doc); or use "+f.Input.Name()+"_to_record",
			"%s needs NULL with the name of a table, and the JSON", name)
		return r
	}
	if !f.Populates {
		s.CheckRecordOverloads(call, f)
	}
	var object sqlfunc.Value
	object, r.order = s.objects(f, call)
	for _, n := range definitions {
		def := n.GetColumnDef()
		r.columns = append(r.columns, column{Value: s.DefinedMember(object, def, s), name: def.Colname, at: int(def.Location)})
	}
	if table != nil {
		s.CheckPopulateOverloads(call, f, table.Name)
		s.broken = s.broken || table.Broken
		for _, c := range table.Columns {
			r.columns = append(r.columns, column{Value: s.Member(object, c.Name, c.Type, at), name: c.Name, at: at})
		}
	}
	return r
}

// tableOfNull returns the table in NULL::table, or nil.
func (s *scope) tableOfNull(n *ast.Node) *Relation {
	cast := n.GetTypeCast()
	if !cast.GetArg().GetAConst().GetIsnull() || cast.TypeName.ArrayBounds != nil {
		return nil
	}
	parts := append([]string{""}, parse.Names(cast.TypeName.Names)...)
	table := s.lookUp(&ast.RangeVar{Schemaname: parts[len(parts)-2], Relname: parts[len(parts)-1]})
	if table == nil || table.Select != nil {
		return nil
	}
	return table
}

// objects returns the object of each row of a call, and the order of the rows.
func (s *scope) objects(f sqlexpr.RecordFunction, call *ast.FuncCall) (sqlfunc.Value, []sortKey) {
	input := call.Args[len(call.Args)-1]
	if !f.Set {
		return s.Argument(s.Bind(input, s), f.Input, s.offset(input)), nil
	}
	name := &ast.Node{Node: &ast.Node_String_{String_: &ast.String{Sval: f.Input.Name() + "_array_elements"}}}
	elements, position := s.unnest(&ast.FuncCall{Funcname: []*ast.Node{name}, Args: []*ast.Node{input}, Location: call.Location})
	if elements == nil {
		return sqlfunc.Value{}, nil
	}
	return elements[0].Value, byPosition(position)
}

// itemOfFields is like block.item, for an unnest of composite values, which are the first column of r. It replaces that
// column with one column for each field. The name of the item refers to the whole value.
func (k *block) itemOfFields(r relation, fields sqlexpr.Row, alias *ast.Alias) source {
	whole := r.columns[0]
	nulls := slices.Repeat([]sqlfunc.Value{sqlfunc.Null(sqlfunc.Text)}, len(fields.Values))
	r.columns[0].Value = sqlfunc.FirstNotNull(whole.Value, k.Locale.Composite(whole.Type, nulls))
	for i, v := range fields.Values {
		r.columns = slices.Insert(r.columns, i+1, column{Value: v, name: fields.Names[i], at: whole.at})
	}
	r = k.computed(r)
	whole = r.columns[0]
	r.columns = r.columns[1:]
	s := k.item(r, whole.name, alias, whole.at)
	if len(called(s.columns, whole.name)) == 0 {
		s.items[0].system = []*entry{{whole, s.items[0]}}
	}
	return s
}
