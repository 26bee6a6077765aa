package sqltype

import (
	"fmt"
	"sync"
)

// This file describes types as PostgreSQL's catalog and protocol do.

// oids has the OID of each built-in type, and that of its arrays.
var oids = map[string][2]uint32{
	"aclitem": {1033, 1034}, "bit": {1560, 1561}, "bool": {16, 1000}, "box": {603, 1020}, "bpchar": {1042, 1014},
	"bytea": {17, 1001}, "char": {18, 1002}, "cid": {29, 1012}, "cidr": {650, 651}, "circle": {718, 719},
	"date": {1082, 1182}, "datemultirange": {4535, 6155}, "daterange": {3912, 3913}, "float4": {700, 1021},
	"float8": {701, 1022}, "gtsvector": {3642, 3644}, "inet": {869, 1041}, "int2": {21, 1005},
	"int2vector": {22, 1006}, "int4": {23, 1007}, "int4multirange": {4451, 6150}, "int4range": {3904, 3905},
	"int8": {20, 1016}, "int8multirange": {4536, 6157}, "int8range": {3926, 3927}, "interval": {1186, 1187},
	"json": {114, 199}, "jsonb": {3802, 3807}, "jsonpath": {4072, 4073}, "line": {628, 629}, "lseg": {601, 1018},
	"macaddr": {829, 1040}, "macaddr8": {774, 775}, "money": {790, 791}, "name": {19, 1003}, "numeric": {1700, 1231},
	"nummultirange": {4532, 6151}, "numrange": {3906, 3907}, "oid": {26, 1028}, "oidvector": {30, 1013},
	"path": {602, 1019}, "pg_lsn": {3220, 3221}, "pg_snapshot": {5038, 5039}, "point": {600, 1017},
	"polygon": {604, 1027}, "refcursor": {1790, 2201}, "regclass": {2205, 2210}, "regcollation": {4191, 4192},
	"regconfig": {3734, 3735}, "regdictionary": {3769, 3770}, "regnamespace": {4089, 4090}, "regoper": {2203, 2208},
	"regoperator": {2204, 2209}, "regproc": {24, 1008}, "regprocedure": {2202, 2207}, "regrole": {4096, 4097},
	"regtype": {2206, 2211}, "text": {25, 1009}, "tid": {27, 1010}, "time": {1083, 1183}, "timestamp": {1114, 1115},
	"timestamptz": {1184, 1185}, "timetz": {1266, 1270}, "tsmultirange": {4533, 6152}, "tsquery": {3615, 3645},
	"tsrange": {3908, 3909}, "tstzmultirange": {4534, 6153}, "tstzrange": {3910, 3911}, "tsvector": {3614, 3643},
	"txid_snapshot": {2970, 2949}, "uuid": {2950, 2951}, "varbit": {1562, 1563}, "varchar": {1043, 1015},
	"xid": {28, 1011}, "xid8": {5069, 271}, "xml": {142, 143},
}

// headerSize is part of the modifier of a numeric, a varchar or a char.
const headerSize = 4

// BuiltIn returns the type with one of PostgreSQL's internal names, which may be an opaque one.
func BuiltIn(name string) (Type, bool) {
	if t, ok := Named(name); ok {
		return t, true
	}
	if name == "varchar" {
		return Text, true
	}
	_, ok := oids[name]
	return Opaque(name), ok
}

// Name returns the name of the type, or of its elements, in PostgreSQL's catalog. The name of an enum or an opaque type
// begins with its schema, unless the schema is public.
func (t Type) Name() string {
	switch {
	case t.isNamed():
		return t.definition.name
	case t.Kind == Text.Kind && t.Precision > 0:
		return "varchar"
	}
	return string(t.Kind)
}

// Format returns the type as PostgreSQL's format_type writes it, except that it does not quote a name.
func (t Type) Format() string {
	digits := ""
	if t.Precision > 0 {
		digits = fmt.Sprintf("(%d)", t.Scale)
	}
	switch {
	case t.Array:
		return t.Elem().Format() + "[]"
	case t.Is(Time):
		return "time" + digits + " without time zone"
	case t.Is(Timestamp):
		return "timestamp" + digits + " without time zone"
	case t.Is(Timestamptz):
		return "timestamp" + digits + " with time zone"
	case t.Is(Text) && t.Precision > 0:
		return fmt.Sprintf("character varying(%d)", t.Precision)
	case t.Is(Char) && t.Precision > 0:
		return fmt.Sprintf("character(%d)", t.Precision)
	case t == Opaque("timetz"):
		return "time with time zone"
	case t == Opaque("varbit"):
		return "bit varying"
	case t == Opaque("char"):
		return `"char"`
	}
	return t.String()
}

// OID returns the type's OID. The OIDs of enums and of extensions' types differ between databases, so it returns the
// OID of text for them.
func (t Type) OID() uint32 {
	pair, ok := oids[t.Name()]
	if !ok || t.Elem().IsEnum() {
		pair = oids["text"]
	}
	if t.Array {
		return pair[1]
	}
	return pair[0]
}

// Modifier returns the type's modifier as pg_attribute.atttypmod has it.
func (t Type) Modifier() int32 {
	t = t.Elem()
	switch {
	case t.Precision == 0:
		return -1
	case t.Is(Numeric):
		return int32(t.Precision<<16 + t.Scale + headerSize)
	case t.IsString():
		return int32(t.Precision + headerSize)
	case t.IsOpaque():
		return int32(t.Precision)
	}
	return int32(t.Scale)
}

// OfOID returns a built-in type. It drops a modifier that a Type cannot hold, such as a negative scale.
func OfOID(oid uint32, modifier int32) (Type, bool) {
	name, known := namesByOID()[oid]
	if !known {
		return Type{}, false
	}
	t, _ := BuiltIn(name)
	t = withModifier(t, int(modifier))
	t.Array = oids[name][1] == oid
	return t, true
}

// namesByOID is the inverse of oids.
var namesByOID = sync.OnceValue(func() map[uint32]string {
	names := map[uint32]string{}
	for name, pair := range oids { // order: one name has each OID
		names[pair[0]] = name
		names[pair[1]] = name
	}
	return names
})

func withModifier(t Type, modifier int) Type {
	precision, scale := (modifier-headerSize)>>16, (modifier-headerSize)&0xffff
	switch {
	case modifier < 0:
	case t.Is(Numeric) && scale <= precision:
		t.Precision, t.Scale = precision, scale
	case t.IsString():
		t.Precision = modifier - headerSize
	case t == Opaque("bit"):
		t.Precision = modifier
	case (t.IsTime() || t == Time) && modifier < 6:
		t.Precision, t.Scale = 6, modifier
	}
	return t
}
