package sqlfile

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/lang/sql/parse"
)

// Option is a SET statement, or an item of WITH (...).
type Option struct {
	Path   []string // the parts of its name
	At     int
	Values []Literal // at least one
}

// Name returns the option's whole name.
func (o Option) Name() string { return strings.Join(o.Path, ".") }

// Literal is a value as text.
type Literal struct {
	Text string
	At   int
}

var blank = regexp.MustCompile(`^(?:\s+|--.*|/\*(?s:.*?)\*/)*`)

// skipBlank returns the offset of the first token at or after an offset.
func (r *reader) skipBlank(at int) int {
	at = min(max(at, 0), len(r.Text))
	return at + len(blank.FindString(r.Text[at:]))
}

func (r *reader) set(s *ast.VariableSetStmt, at int) {
	if localeSetters[strings.ToLower(s.Name)] != nil { // readLocale has read it
		return
	}
	if s.Kind != ast.VariableSetKind_VAR_SET_VALUE {
		r.errorf(at, "as in SET batch.max_records = 50000", "SET needs a name and a value")
		return
	}
	o := Option{Path: strings.Split(s.Name, "."), At: r.skipBlank(at + len("SET"))}
	for _, n := range s.Args {
		c := n.GetAConst()
		v := Literal{At: max(int(c.GetLocation()), o.At)}
		switch {
		case c.GetSval() != nil:
			v.Text = c.GetSval().Sval
		case c.GetFval() != nil:
			v.Text = c.GetFval().Fval
		default:
			v.Text = strconv.Itoa(int(c.GetIval().GetIval()))
		}
		o.Values = append(o.Values, v)
	}
	r.Settings = append(r.Settings, o)
}

// options reads WITH (...). An option that is repeated has several values. It leaves out PostgreSQL's own.
func (r *reader) options(list []*ast.Node) (all []Option) {
	index := map[string]int{}
	for _, n := range list {
		if isStorageParameter(n) {
			continue
		}
		def := n.GetDefElem()
		o := Option{Path: strings.Split(strings.TrimPrefix(def.Defnamespace+"."+def.Defname, "."), "."), At: int(def.Location)}
		v := Literal{Text: "true", At: o.At}
		if def.Arg != nil {
			v.At = r.skipBlank(o.At + strings.IndexByte(r.Text[o.At:], '=') + 1)
		}
		switch arg := def.Arg.GetNode().(type) {
		case nil:
		case *ast.Node_String_:
			v.Text = arg.String_.Sval
		case *ast.Node_Integer:
			v.Text = strconv.Itoa(int(arg.Integer.Ival))
		case *ast.Node_Float:
			v.Text = arg.Float.Fval
		case *ast.Node_TypeName: // a word without quotes
			names := parse.Names(arg.TypeName.Names)
			v.Text = strings.TrimPrefix(strings.Join(names, "."), "pg_catalog.")
		default:
			r.errorf(v.At, "put it in single quotes", "the value of %s must be a text or a number", o.Name())
		}
		if _, repeated := index[o.Name()]; !repeated {
			index[o.Name()] = len(all)
			all = append(all, o)
		}
		all[index[o.Name()]].Values = append(all[index[o.Name()]].Values, v)
	}
	return all
}
