package sqlexpr

import (
	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// Extension adds the types and functions of a session and its system catalog. The Binder asks it before it looks for
// its own. A method that has nothing to add returns a bad Value and no error.
type Extension interface {
	Type(name string) (sqlfunc.Type, bool)
	// Call is also given operators, and keywords such as current_user.
	Call(name string, args []sqlfunc.Value) (sqlfunc.Value, error)
	Cast(v sqlfunc.Value, to sqlfunc.Type) (sqlfunc.Value, error)
	HasSchema(name string) bool
	// TableOID returns the system column tableoid of a relation, if that is a table.
	TableOID(relation string) (sqlfunc.Value, bool)
}

// extendedCall returns the Extension's call. ok is false if there is none, and no mistake has been reported either.
func (b *Binder) extendedCall(name string, at int, args []sqlfunc.Value) (_ sqlfunc.Value, ok bool) {
	if b.Extension == nil {
		return sqlfunc.Value{}, false
	}
	if anyBad(args...) { // so the name may be right
		return sqlfunc.Value{}, true
	}
	v, err := b.Extension.Call(name, args)
	return b.at(at)(v, err), err != nil || !v.Bad()
}

// extendedCast is extendedCall for a cast.
func (b *Binder) extendedCast(v sqlfunc.Value, to sqlfunc.Type, at int) (_ sqlfunc.Value, ok bool) {
	if b.Extension == nil {
		return sqlfunc.Value{}, false
	}
	v, err := b.Extension.Cast(v, to)
	return b.at(at)(v, err), err != nil || !v.Bad()
}

func (b *Binder) extendedType(name string) (sqlfunc.Type, bool) {
	if b.Extension == nil {
		return sqlfunc.Type{}, false
	}
	return b.Extension.Type(name)
}

// lacksSchema reports whether a qualified name begins with a schema that the session does not have.
func (b *Binder) lacksSchema(name []*ast.Node) bool {
	return b.Extension != nil && len(name) == 2 && !b.Extension.HasSchema(name[0].GetString_().GetSval())
}
