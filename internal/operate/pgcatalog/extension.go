package pgcatalog

import (
	"regexp"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/operate/pgvalue"
)

// extension implements sqlexpr.Extension for one binding.
type extension struct {
	*env
	used       bool // the plan depends on the session or the catalog
	configures bool // a call of set_config has been bound
}

// Type implements sqlexpr.Extension.
func (*extension) Type(name string) (sqlfunc.Type, bool) {
	if t, ok := sqltype.System(name); ok {
		return t, true
	}
	t, ok := domains[strings.TrimPrefix(name, informationSchema+".")]
	return t, ok && strings.Contains(name, ".")
}

// HasSchema implements sqlexpr.Extension.
func (x *extension) HasSchema(name string) bool { return slices.Contains(x.schemas, name) }

// TableOID implements sqlexpr.Extension.
func (x *extension) TableOID(relation string) (sqlfunc.Value, bool) {
	k := x.byName[nameOf(relation)]
	if k == nil || k.kind != tableKind {
		return sqlfunc.Value{}, false
	}
	return sqlfunc.Constant(sqltype.OID, valueOf(k.oid)), true
}

// domains are the types of information_schema.
var domains = map[string]sqlfunc.Type{
	"sql_identifier": sqltype.Identifier, "character_data": sqlfunc.Text, "yes_or_no": sqlfunc.Text, "cardinal_number": sqlfunc.Int4,
}

func isName(t sqlfunc.Type) bool {
	return t == sqlfunc.Unknown || t.Plain() == sqlfunc.Text || t == sqltype.Identifier
}

// Cast implements sqlexpr.Extension. It converts between a name and a type such as regclass, and writes an interval in
// the session's style.
func (x *extension) Cast(v sqlfunc.Value, to sqlfunc.Type) (sqlfunc.Value, error) {
	codec := pgvalue.Codec{Names: &x.scope, ISOIntervals: x.options.ISOIntervals} // it gets no timestamp
	constant := v.X.Op == scalar.Constant
	switch {
	case constant && v.X.Value.IsNull(): // which may be a parameter that gets its type from the cast
	case to.IsReference() && isName(v.Type) && constant:
		x.used = true
		return codec.Decode([]byte(v.X.Value.Str()), to, false)
	case to.IsReference() && isName(v.Type):
		return x.closure(to.Name(), to, []sqlfunc.Value{v}, func(args []value.Value) (value.Value, error) {
			found, err := codec.Decode([]byte(args[0].Str()), to, false)
			if err != nil {
				return value.Value{}, err
			}
			return found.X.Value.Value, nil
		}), nil
	case isName(to) && (v.Type.IsReference() || codec.ISOIntervals && v.Type.Elem() == sqlfunc.Interval):
		text := x.closure("text", sqlfunc.Text, []sqlfunc.Value{v}, func(args []value.Value) (value.Value, error) {
			name, err := codec.Encoder(v.Type, false)(nil, args[0])
			return value.StringOf(string(name)), err
		})
		return sqlfunc.Cast(text, to, sqlfunc.Explicit)
	case v.Type.IsReference() && v.Type.Array && to.Array && isName(to.Elem()):
		text, err := x.Cast(v, sqlfunc.Text)
		if err != nil {
			return text, err
		}
		return sqlfunc.Cast(text, to, sqlfunc.Explicit)
	}
	return sqlfunc.Value{}, nil
}

// closure returns a call of a function whose result is null if an argument is.
func (x *extension) closure(
	name string, result sqlfunc.Type, args []sqlfunc.Value, f func([]value.Value) (value.Value, error),
) sqlfunc.Value {
	x.used = true
	return sqlfunc.Closure(name, result, args, strict(f))
}

func strict(f func([]value.Value) (value.Value, error)) func([]value.Value) (value.Value, error) {
	return func(args []value.Value) (value.Value, error) {
		if slices.ContainsFunc(args, value.Value.IsNull) {
			return value.Value{}, nil
		}
		return f(args)
	}
}

// Call implements sqlexpr.Extension.
func (x *extension) Call(name string, args []sqlfunc.Value) (sqlfunc.Value, error) {
	overloads := functions()[name]
	switch {
	case overloads != nil:
		return x.call(name, overloads, args)
	case name == "statement_timestamp" && len(args) == 0:
		x.used = true
		return sqlfunc.Constant(sqlfunc.Timestamptz, valueOf(x.session.StatementTime())), nil
	case name == "pg_typeof" && len(args) == 1:
		oid := pgvalue.OID(args[0].Type)
		if args[0].Type == sqlfunc.Unknown {
			oid = pgvalue.UnknownOID
		}
		return sqlfunc.Constant(sqltype.RegType, valueOf(oid)), nil
	case (name == "array_lower" || name == "array_upper") && len(args) == 2 && args[0].Type.IsVector():
		bound, err := sqlfunc.Call(name, args...)
		if err != nil {
			return bound, err
		}
		return sqlfunc.Call("-", bound, sqlfunc.Constant(sqlfunc.Int4, value.IntOf(1)))
	case name == "format" && len(args) > 0 && args[0].X.Op == scalar.Constant && quoting.MatchString(args[0].X.Value.String()):
		return x.formatQuoted(args)
	case !sqlfunc.IsComparison(name) && sqlfunc.Exists(name) && slices.ContainsFunc(args, isReference):
		return x.callWithNames(name, args)
	}
	return sqlfunc.Value{}, nil
}

var (
	quoting    = regexp.MustCompile(`%[IL]`)
	conversion = regexp.MustCompile(`%.`)
)

// formatQuoted is format with %I and %L, which become %s of a quoted argument.
func (x *extension) formatQuoted(args []sqlfunc.Value) (_ sqlfunc.Value, err error) {
	args = slices.Clone(args)
	n := 0
	plain := conversion.ReplaceAllStringFunc(args[0].X.Value.String(), func(c string) string {
		if c != "%%" {
			n++
		}
		if !quoting.MatchString(c) || n >= len(args) || err != nil {
			return c
		}
		args[n], err = x.quoted(args[n], c == "%I")
		return "%s"
	})
	if err != nil {
		return sqlfunc.Value{}, err
	}
	args[0] = sqlfunc.Constant(sqlfunc.Text, value.StringOf(plain))
	return x.callWithNames("format", args)
}

func (x *extension) quoted(v sqlfunc.Value, asIdentifier bool) (sqlfunc.Value, error) {
	text, err := x.Cast(v, sqlfunc.Text)
	if err == nil && text.Bad() {
		text, err = x.options.Locale.Cast(v, sqlfunc.Text, sqlfunc.Explicit)
	}
	if err != nil {
		return text, err
	}
	return sqlfunc.Closure("quote", sqlfunc.Text, []sqlfunc.Value{text}, func(args []value.Value) (value.Value, error) {
		switch {
		case asIdentifier && args[0].IsNull():
			return args[0], pgerror.New(pgerror.NullValueNotAllowed,
				"null values cannot be formatted as an SQL identifier")
		case asIdentifier:
			return value.StringOf(QuoteIdent(args[0].Str())), nil
		case args[0].IsNull():
			return value.StringOf("NULL"), nil
		}
		return value.StringOf(quoteLiteral(args[0].Str())), nil
	}), nil
}

func isReference(v sqlfunc.Value) bool { return v.Type.IsReference() }

// callWithNames calls a function such as || or format, which would write the OID of a regclass instead of its name.
func (x *extension) callWithNames(name string, args []sqlfunc.Value) (sqlfunc.Value, error) {
	args = slices.Clone(args)
	for i, a := range args {
		if !isReference(a) {
			continue
		}
		if text, err := x.Cast(a, sqlfunc.Type{Kind: sqlfunc.Text.Kind, Array: a.Type.Array}); err == nil && !text.Bad() {
			args[i] = text
		}
	}
	return x.options.Locale.Call(name, args...)
}

// call applies the first overload that takes the arguments.
func (x *extension) call(name string, overloads []*function, args []sqlfunc.Value) (sqlfunc.Value, error) {
	for _, f := range overloads {
		if !f.accepts(args) {
			continue
		}
		converted, err := x.convert(args, f.params)
		if err != nil {
			return sqlfunc.Value{}, err
		}
		run := func(args []value.Value) (value.Value, error) {
			result, err := f.run(x.env, args)
			return valueOf(result), err
		}
		if !f.takesNulls {
			run = strict(run)
		}
		x.used = true
		x.configures = x.configures || name == "set_config"
		if f.hasEffect || x.configures && name == "current_setting" {
			return sqlfunc.VolatileClosure(name, f.result, converted, run), nil
		}
		return sqlfunc.Closure(name, f.result, converted, run), nil
	}
	var types []string
	for _, a := range args {
		types = append(types, a.Type.String())
	}
	return sqlfunc.Value{}, pgerror.Errorf(pgerror.UndefinedFunction,
		"there is no function %s(%s)", name, strings.Join(types, ", "))
}

func (f *function) accepts(args []sqlfunc.Value) bool {
	return slices.EqualFunc(args, f.params, func(a sqlfunc.Value, param sqlfunc.Type) bool {
		_, err := sqlfunc.Cast(sqlfunc.Null(a.Type), param, sqlfunc.Implicit)
		return err == nil || param.IsReference() && isName(a.Type)
	})
}

func (x *extension) convert(args []sqlfunc.Value, params []sqlfunc.Type) (all []sqlfunc.Value, _ error) {
	for i, a := range args {
		v, err := x.Cast(a, params[i])
		if err == nil && v.Bad() {
			v, err = sqlfunc.Cast(a, params[i], sqlfunc.Implicit)
		}
		if err != nil {
			return nil, err
		}
		all = append(all, v)
	}
	return all, nil
}
