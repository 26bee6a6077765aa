package sqltype

import "github.com/tridentd/tridentd/internal/base/vec"

// This file has the types of PostgreSQL's system catalog. Only the queries of a session have them, so they are never
// stored, and Named does not know them. In a table, a column of such a type is opaque.

// The types of the system catalog.
var (
	OID        = Type{Kind: "oid"}
	Identifier = Type{Kind: "name"}
	Letter     = Type{Kind: "char"} // "char"
	Void       = Type{Kind: "void"}

	// These hold an OID, and are written as the name of its object. Only a catalog can convert between the two.
	RegClass     = Type{Kind: "regclass"}
	RegType      = Type{Kind: "regtype"}
	RegProc      = Type{Kind: "regproc"}
	RegProcedure = Type{Kind: "regprocedure"}
	RegNamespace = Type{Kind: "regnamespace"}
	RegRole      = Type{Kind: "regrole"}

	// These are arrays whose first index is 0, and which are written with spaces. A cast to an array renumbers them.
	Int2Vector = Type{Kind: "int2vector", Array: true}
	OIDVector  = Type{Kind: "oidvector", Array: true}

	// Numbered is a row (x, n) of _pg_expandarray. It is an integer with n in its upper half, and x in the lower.
	Numbered = Type{Kind: "record"}
)

// System returns a type of the system catalog by its name.
func System(name string) (Type, bool) {
	t := Type{Kind: Kind(name), Array: name == "int2vector" || name == "oidvector"}
	return t, t.IsSystem() && t != Numbered
}

// IsSystem reports whether t, or the type of its elements, is one of the system catalog.
func (t Type) IsSystem() bool { return t.info().system }

// IsReference reports whether t, or the type of its elements, is one of the types such as regclass.
func (t Type) IsReference() bool { return t.info().reference }

// IsVector reports whether t is Int2Vector or OIDVector.
func (t Type) IsVector() bool { return t == Int2Vector || t == OIDVector }

func init() {
	add := func(info kindInfo, all ...Type) {
		info.system = true
		for _, t := range all {
			info.title = t.Name()
			kinds[t.Kind] = info
		}
	}
	reference := Int8.info()
	reference.reference = true
	add(Int8.info(), OID)
	add(reference, RegClass, RegType, RegProc, RegProcedure, RegNamespace, RegRole)
	add(kindInfo{column: vec.Int, category: "number", bits: 64}, Int2Vector, OIDVector)
	add(kindInfo{column: vec.String, category: "text", rank: -1}, Identifier, Letter)
	add(kindInfo{column: vec.String, category: "void"}, Void)
	add(kindInfo{column: vec.Int, category: "record", bits: 64}, Numbered)
}
