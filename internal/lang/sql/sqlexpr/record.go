package sqlexpr

import (
	"regexp"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// RecordFunction is one of the functions in FROM that make rows from JSON objects, such as json_to_record.
type RecordFunction struct {
	Input sqlfunc.Type // json or jsonb
	// Populates is set if a first argument gives the columns. Otherwise a list of definitions follows the call.
	Populates bool
	// Set is set if the input is an array of objects.
	Set bool
}

var recordFunctions = regexp.MustCompile(`^(jsonb?)_(to|populate)_record(set)?$`)

// RecordFunctionNamed returns the RecordFunction with a name.
func RecordFunctionNamed(name string) (_ RecordFunction, ok bool) {
	m := recordFunctions.FindStringSubmatch(name)
	if m == nil {
		return RecordFunction{}, false
	}
	input, _ := sqltype.Named(m[1])
	return RecordFunction{Input: input, Populates: m[2] == "populate", Set: m[3] != ""}, true
}

// Member converts a member of a json or a jsonb object as a RecordFunction does.
func (b *Binder) Member(object sqlfunc.Value, name string, t sqlfunc.Type, at int) sqlfunc.Value {
	object = b.Cast(object, sqlfunc.JSON, sqlfunc.Assignment, at)
	if object.Bad() {
		return object
	}
	parsed := b.builtinCast(sqlfunc.MemberText(object, name, t), t.Plain(), sqlfunc.Explicit, at)
	return b.checked(b.Cast(parsed, t, sqlfunc.Assignment, at), at)
}

// DefinedMember is Member for a column that is defined after the call.
func (b *Binder) DefinedMember(object sqlfunc.Value, def *ast.ColumnDef, s Scope) sqlfunc.Value {
	t, ok := b.Type(def.TypeName)
	if !ok {
		return sqlfunc.Value{}
	}
	return b.asDeclared(b.Member(object, def.Colname, t, int(def.Location)), def.TypeName, s)
}
