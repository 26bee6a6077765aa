package pgcatalog

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/operate/pgvalue"
)

// function is a function of the catalog, for one list of parameters.
type function struct {
	params     []sqlfunc.Type
	result     sqlfunc.Type
	takesNulls bool
	hasEffect  bool
	run        implementation
}

// implementation computes a function of the catalog. Its result may have any type that valueOf accepts.
type implementation func(e *env, args []value.Value) (any, error)

// library holds functions by name.
type library map[string][]*function

// add defines functions. names and params are separated by spaces. The parameters after a "|" are optional.
func (l library) add(names, params, result string, run implementation) {
	required, _, _ := strings.Cut(params, "|")
	var types []sqlfunc.Type
	for p := range strings.FieldsSeq(strings.Replace(params, "|", " ", 1)) {
		types = append(types, columnType(p))
	}
	for name := range strings.FieldsSeq(names) {
		for n := len(strings.Fields(required)); n <= len(types); n++ {
			l[name] = append(l[name], &function{params: types[:n], result: columnType(result), run: run})
		}
	}
}

func always(result any) implementation {
	return func(*env, []value.Value) (any, error) { return result, nil }
}

// fromEnv returns the implementation of a function that has no parameters.
func fromEnv(f func(*env) any) implementation {
	return func(e *env, _ []value.Value) (any, error) { return f(e), nil }
}

// ofClass is for a function whose first argument is the OID of a class. It is null if there is none.
func ofClass(f func(e *env, k *class, args []value.Value) any) implementation {
	return func(e *env, args []value.Value) (any, error) {
		if k := e.byOID[oidIn(args[0])]; k != nil {
			return f(e, k, args), nil
		}
		return nil, nil
	}
}

func oidIn(v value.Value) uint32 { return uint32(v.Int()) }

var functions = sync.OnceValue(func() library {
	l := library{}
	l.addSession()
	l.addNames()
	l.addDefinitions()
	l.addPrivileges()
	return l
})

func (l library) addSession() {
	l.add("current_user session_user current_role user getpgusername", "", "name", fromEnv(func(e *env) any { return e.user }))
	l.add("current_database current_catalog", "", "name", fromEnv(func(e *env) any { return e.database }))
	l.add("pg_backend_pid", "", "int4", fromEnv(func(e *env) any { return int(e.client.PID) }))
	l.add("current_schema", "", "name", fromEnv(func(e *env) any {
		if path := e.path(false); len(path) > 0 {
			return path[0]
		}
		return nil
	}))
	l.add("current_schemas", "bool", "name[]", func(e *env, args []value.Value) (any, error) { return e.path(args[0].Bool()), nil })
	l.add("version", "", "text", func(e *env, _ []value.Value) (any, error) {
		version, err := e.session.Setting("server_version")
		return "PostgreSQL " + version, err
	})
	l.add("current_setting", "text | bool", "text", func(e *env, args []value.Value) (any, error) {
		text, err := e.session.Setting(args[0].Str())
		if err != nil && len(args) > 1 && args[1].Bool() {
			return nil, nil
		}
		return text, err
	})
	l.add("set_config", "text text bool", "text", setConfig)
	l["set_config"][0].takesNulls = true
	l["set_config"][0].hasEffect = true
	l.add("pg_sleep", "float8", "void", func(e *env, args []value.Value) (any, error) {
		const longest = 1e9
		return "", e.session.Sleep(time.Duration(min(args[0].Float(), longest) * float64(time.Second)))
	})
	l["pg_sleep"][0].hasEffect = true
	l.add("pg_client_encoding getdatabaseencoding", "", "name", always("UTF8"))
	l.add("pg_is_in_recovery", "", "bool", func(e *env, _ []value.Value) (any, error) {
		standby, err := e.session.Setting("in_hot_standby")
		return standby == "on", err
	})
	l.add("pg_advisory_unlock_all", "", "void", always("")) // a session can take no lock
	l.add("pg_my_temp_schema", "", "oid", always(0))
	l.add("pg_is_other_temp_schema", "oid", "bool", always(false))
}

func setConfig(e *env, args []value.Value) (any, error) {
	if args[0].IsNull() {
		return nil, pgerror.New(pgerror.NullValueNotAllowed, "set_config needs the name of a parameter, not null")
	}
	var text *string
	if !args[1].IsNull() {
		text = new(args[1].Str())
	}
	return e.session.SetConfig(args[0].Str(), text, !args[2].IsNull() && args[2].Bool())
}

func (l library) addNames() {
	for _, name := range []string{"regclass", "regtype", "regproc", "regnamespace", "regrole"} {
		l.add("to_"+name, "text", name, func(e *env, args []value.Value) (any, error) {
			if oid, _ := e.Find(columnType(name), args[0].Str()); oid != 0 {
				return oid, nil
			}
			return nil, nil
		})
	}
	l.add("quote_ident", "text", "text", func(_ *env, args []value.Value) (any, error) { return QuoteIdent(args[0].Str()), nil })
	l.add("quote_literal", "text", "text", func(_ *env, args []value.Value) (any, error) { return quoteLiteral(args[0].Str()), nil })
	l.add("parse_ident", "text", "text[]", func(_ *env, args []value.Value) (any, error) {
		parts, err := parse.SplitIdentifiers(args[0].Str(), '.')
		if err != nil || len(parts) == 0 {
			return nil, pgerror.Errorf(pgerror.InvalidParameterValue,
				"invalid value for an identifier: %.60q", args[0].Str())
		}
		return parts, nil
	})
	l.add("pg_get_userbyid", "oid", "name", func(e *env, args []value.Value) (any, error) {
		if oidIn(args[0]) != ownerOID {
			return fmt.Sprintf("unknown (OID=%d)", args[0].Int()), nil
		}
		return e.user, nil
	})
	l.add("pg_encoding_to_char", "int4", "name", func(_ *env, args []value.Value) (any, error) {
		return map[int64]string{0: "SQL_ASCII", utf8Encoding: "UTF8"}[args[0].Int()], nil
	})
	l.add("pg_table_is_visible", "oid", "bool", ofClass(func(e *env, k *class, _ []value.Value) any { return e.isVisible(k) }))
	l.add("pg_type_is_visible", "oid", "bool", func(e *env, args []value.Value) (any, error) {
		if t := e.typeOf[oidIn(args[0])]; t != nil {
			return e.findType([]string{t.Name.Name}) == t, nil
		}
		return nil, nil
	})
	// All objects of these kinds are in pg_catalog.
	l.add("pg_function_is_visible pg_collation_is_visible pg_opclass_is_visible pg_operator_is_visible "+
		"pg_opfamily_is_visible pg_conversion_is_visible pg_statistics_obj_is_visible", "oid", "bool", always(true))
	l.add("format_type", "oid int4", "text", func(e *env, args []value.Value) (any, error) {
		switch {
		case args[0].IsNull():
			return nil, nil
		case args[1].IsNull():
			return e.formatType(oidIn(args[0]), nil), nil
		}
		return e.formatType(oidIn(args[0]), new(args[1].Int())), nil
	})
	l["format_type"][0].takesNulls = true
}

func (l library) addDefinitions() {
	l.add("pg_get_indexdef", "oid | int4 bool", "text", ofClass(func(e *env, k *class, args []value.Value) any {
		switch {
		case k.kind != indexKind:
			return nil
		case len(args) == 1 || args[1].Int() == 0:
			return e.indexDefinition(k, len(args) > 2 && args[2].Bool())
		case args[1].Int() < 0 || args[1].Int() > int64(len(k.columns)):
			return ""
		}
		return QuoteIdent(k.columns[args[1].Int()-1].Name)
	}))
	l.add("pg_get_constraintdef", "oid | bool", "text", func(e *env, args []value.Value) (any, error) {
		for _, k := range e.classes {
			if k.isKey() && k.constraintOID() == oidIn(args[0]) {
				return "PRIMARY KEY " + k.columnList(), nil
			}
		}
		return nil, nil
	})
	l.add("pg_indexam_has_property", "oid text", "bool", func(_ *env, args []value.Value) (any, error) {
		return oidIn(args[0]) == btreeOID && slices.Contains([]string{"can_order", "can_unique", "can_multi_col"}, args[1].Str()), nil
	})
	l.add("pg_index_column_has_property", "regclass int4 text", "bool", ofClass(indexColumnProperty))
	for _, params := range []string{"regclass | bool", "regclass int4"} {
		l.add("pg_get_viewdef", params, "text", ofClass(func(e *env, k *class, _ []value.Value) any {
			if k.kind != viewKind {
				return nil
			}
			return e.viewDefinition(k)
		}))
	}
	l.add("pg_size_pretty", "int8", "text", func(_ *env, args []value.Value) (any, error) { return prettySize(args[0].Int()), nil })
	l.add("pg_relation_is_publishable", "regclass", "bool", always(false))
	l.add("pg_relation_is_updatable", "regclass bool", "int4", always(0))
	l.add("pg_column_is_updatable", "regclass int4 bool", "bool", always(false))
	l.add("pg_tablespace_location", "oid", "text", always(""))

	// A pipeline has no such objects, and does not keep these facts.
	unknown := always(nil)
	l.add("pg_get_expr", "text oid | bool", "text", unknown)
	l.add("pg_get_ruledef pg_get_triggerdef", "oid | bool", "text", unknown)
	l.add("pg_get_partkeydef pg_get_partition_constraintdef pg_get_statisticsobjdef pg_get_statisticsobjdef_columns "+
		"pg_get_functiondef pg_get_function_result pg_get_function_arguments pg_get_function_identity_arguments "+
		"pg_get_function_sqlbody", "oid", "text", unknown)
	l.add("pg_get_serial_sequence", "text text", "text", unknown)
	l.add("obj_description shobj_description", "oid | text", "text", unknown)
	l.add("col_description", "oid int4", "text", unknown)
	l.add("pg_table_size pg_indexes_size pg_total_relation_size pg_relation_size", "regclass | text", "int8", unknown)
	l.add("pg_stat_get_numscans pg_stat_get_live_tuples", "oid", "int8", unknown)
	l.add("pg_database_size pg_tablespace_size", "text", "int8", unknown)
	l.add("pg_database_size pg_tablespace_size", "oid", "int8", unknown)
}

// addPrivileges defines the functions that take an optional role, an object, and a list of privileges. Everybody may
// read everything, and nothing else.
func (l library) addPrivileges() {
	mayRead := func(_ *env, args []value.Value) (any, error) {
		for privilege := range strings.SplitSeq(strings.ToUpper(args[len(args)-1].Str()), ",") {
			if slices.Contains([]string{"SELECT", "USAGE", "CONNECT", "EXECUTE", "MEMBER"}, strings.TrimSpace(privilege)) {
				return true, nil
			}
		}
		return false, nil
	}
	for _, role := range []string{"", "text ", "oid "} {
		l.add("has_table_privilege has_any_column_privilege has_sequence_privilege", role+"regclass text", "bool", mayRead)
		l.add("has_column_privilege", role+"regclass text text", "bool", mayRead)
		l.add("has_column_privilege", role+"regclass int4 text", "bool", mayRead)
		for _, object := range []string{"text", "oid"} {
			l.add("has_schema_privilege has_database_privilege has_type_privilege has_function_privilege "+
				"has_tablespace_privilege pg_has_role", role+object+" text", "bool", mayRead)
		}
	}
}

// columnList writes the columns of an index in parentheses.
func (k *class) columnList() string {
	var all []string
	for i, p := range k.parts {
		text := QuoteIdent(k.columns[i].Name)
		if p.collation != "" {
			text += " COLLATE " + QuoteIdent(p.collation)
		}
		if p.descending {
			text += " DESC"
		}
		if p.nullsFirst && !p.descending {
			text += " NULLS FIRST"
		} else if !p.nullsFirst && p.descending {
			text += " NULLS LAST"
		}
		all = append(all, text)
	}
	return "(" + strings.Join(all, ", ") + ")"
}

// indexDefinition is pg_get_indexdef. If pretty is set, it leaves out a schema that is not needed.
func (s *scope) indexDefinition(k *class, pretty bool) string {
	unique := ""
	if k.isKey() {
		unique = "UNIQUE "
	}
	table := s.qualified(k.table.Name, pretty && s.isVisible(k.table))
	return fmt.Sprintf("CREATE %sINDEX %s ON %s USING btree %s", unique, QuoteIdent(k.Name.Name), table, k.columnList())
}

// indexColumnProperty is pg_index_column_has_property.
func indexColumnProperty(_ *env, k *class, args []value.Value) any {
	number := args[1].Int()
	if number < 1 || number > int64(len(k.parts)) {
		return nil
	}
	p := k.parts[number-1]
	return map[string]any{
		"asc": !p.descending, "desc": p.descending, "nulls_first": p.nullsFirst, "nulls_last": !p.nullsFirst,
		"orderable": true, "distance_orderable": false, "returnable": true, "search_array": true, "search_nulls": true,
	}[strings.ToLower(args[2].Str())]
}

// viewDefinition is pg_get_viewdef. Tools fail on a null, so a view that is not written in SQL gets a query that has
// only its columns.
func (c *Catalog) viewDefinition(k *class) string {
	if k.source != nil && k.source.Definition != "" {
		return " " + k.source.Definition + ";"
	}
	var results []string
	for _, column := range k.columns {
		t := (&scope{Catalog: c}).formatType(pgvalue.OID(column.Type), new(int64(column.Type.Modifier())))
		results = append(results, "NULL::"+t+" AS "+QuoteIdent(column.Name))
	}
	return " SELECT " + strings.Join(results, ", ") + " WHERE false /* the rows are not computed in SQL */;"
}

// prettySize is pg_size_pretty. Like PostgreSQL it keeps one more bit while it divides, with which it rounds.
func prettySize(n int64) string {
	const limit = 10 << 10
	if -limit < n && n < limit {
		return fmt.Sprintf("%d bytes", n)
	}
	units := []string{"kB", "MB", "GB", "TB", "PB"}
	for n /= 512; len(units) > 1 && max(n, -n) >= 2*limit-1; n /= 1024 {
		units = units[1:]
	}
	return fmt.Sprintf("%d %s", n/2+n%2, units[0])
}
