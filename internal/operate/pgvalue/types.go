// Package pgvalue converts SQL values to and from the text and binary formats of PostgreSQL's protocol.
package pgvalue

import (
	"hash/fnv"
	"strings"

	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// BuiltIn describes one of PostgreSQL's own types.
type BuiltIn struct {
	Name     string
	Size     int16 // in bytes; -1 if it varies
	Category string
}

// BuiltIns are the types that a column or a parameter can have, besides enums and arrays.
var BuiltIns = func() (all []BuiltIn) {
	for _, group := range []struct {
		category string
		size     int16
		names    string
	}{
		{"B", 1, "bool"},
		{"Z", 1, "char"},
		{"S", 64, "name"},
		{"S", -1, "text varchar bpchar"},
		{"N", 2, "int2"},
		{"N", 4, "int4 float4 oid regclass regtype regproc regnamespace regrole regprocedure regoper regoperator regconfig regdictionary regcollation"},
		{"N", 8, "int8 float8 money"},
		{"N", -1, "numeric"},
		{"D", 4, "date"},
		{"D", 8, "time timestamp timestamptz"},
		{"D", 12, "timetz"},
		{"T", 16, "interval"},
		{"A", -1, "int2vector oidvector"},
		{"I", -1, "inet cidr"},
		{"V", -1, "bit varbit"},
		{"G", -1, "path polygon"},
		{"G", 16, "point"},
		{"G", 24, "line circle"},
		{"G", 32, "lseg box"},
		{"R", -1, "int4range int8range numrange daterange tsrange tstzrange"},
		{"R", -1, "int4multirange int8multirange nummultirange datemultirange tsmultirange tstzmultirange"},
		{"U", -1, "bytea json jsonb jsonpath xml tsvector tsquery refcursor txid_snapshot pg_snapshot"},
		{"U", 4, "xid cid"},
		{"U", 6, "tid macaddr"},
		{"U", 8, "macaddr8 pg_lsn xid8"},
		{"U", 12, "aclitem"},
		{"U", 16, "uuid"},
	} {
		for name := range strings.FieldsSeq(group.names) {
			all = append(all, BuiltIn{name, group.size, group.category})
		}
	}
	return all
}()

var sizes = func() map[string]int16 {
	all := map[string]int16{"void": 4}
	for _, t := range BuiltIns {
		all[t.Name] = t.Size
	}
	return all
}()

// The OIDs of the types that no column of a table has.
const (
	UnknownOID = 705
	RecordOID  = 2249
	VoidOID    = 2278
)

// firstUserOID is the least OID of an object that is not built in.
const firstUserOID = 16384

// StableOID derives the OID of an object from its kind and name, so that it is the same in every process. It fits an
// int4, which some drivers need.
func StableOID(kind, name string) uint32 {
	h := fnv.New64a()
	h.Write([]byte(kind + "\x00" + name))
	return firstUserOID + uint32(h.Sum64()%(1<<31-1<<20))
}

// OID returns the OID of a type. That of an opaque type that is not built in is text's.
func OID(t sqlfunc.Type) uint32 {
	switch {
	case t.IsVector():
		t.Array = false
	case t == sqltype.Void:
		return VoidOID
	case t == sqltype.Numbered:
		return RecordOID
	case t.Elem().IsEnum() && t.Array:
		return StableOID("array", t.Name())
	case t.IsEnum():
		return StableOID("type", t.Name())
	}
	return t.OID()
}

// Size returns pg_type.typlen.
func Size(t sqlfunc.Type) int16 {
	if t.IsEnum() {
		return 4
	}
	if size, ok := sizes[t.Name()]; ok && !t.Array {
		return size
	}
	return -1
}

// Declared returns the type of a parameter that a client has declared with an OID. It is the zero Type if the query
// decides: for no type, and for an enum.
func Declared(oid uint32) (_ sqlfunc.Type, known bool) {
	if oid == 0 || oid == UnknownOID || oid >= firstUserOID {
		return sqlfunc.Type{}, true
	}
	t, known := sqltype.OfOID(oid, -1)
	if system, ok := sqltype.System(t.Name()); known && ok && !system.Array {
		system.Array = t.Array
		return system, true
	}
	return t, known
}

// NeedsNames reports whether the text of a type's values depends on Codec.Names.
func NeedsNames(t sqlfunc.Type) bool { return t.IsReference() }
