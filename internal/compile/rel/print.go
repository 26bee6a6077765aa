package rel

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// String prints the plan for people: each node with its number and inputs, then the columns that it defines and its
// properties. A column is written as its name and its ID. The text is not stable between releases.
func (p *Plan) String() string {
	w := printer{numbers: map[Node]int{}, names: map[ColumnID]string{}}
	for i, n := range p.Nodes() {
		w.numbers[n] = i + 1
		for _, c := range n.Defines() {
			w.names[c.ID] = c.Name
		}
		w.node(n)
	}
	return w.String()
}

// kindOf returns the name of a node's type, which also identifies it in a stored plan.
func kindOf(n Node) string { return reflect.TypeOf(n).Elem().Name() }

type printer struct {
	strings.Builder
	deriver Deriver
	numbers map[Node]int
	names   map[ColumnID]string
}

func (p *printer) node(n Node) {
	fmt.Fprintf(p, "#%d %s", p.numbers[n], kindOf(n))
	op, isOperator := n.(Operator)
	if isOperator {
		p.WriteString(" " + op.Base().Name)
	} else if s, ok := n.(RowStep); ok {
		fmt.Fprintf(p, " #%d", p.numbers[s.Own().From])
	}
	p.WriteString(strings.TrimRight(" "+strings.TrimPrefix(n.text(p), "; "), " ") + "\n")
	if isOperator {
		p.operator(op)
	}
	var columns []string
	for _, c := range n.Defines() {
		columns = append(columns, p.column(c.ID)+" "+c.Type.Describe())
	}
	p.line("defines", strings.Join(columns, ", "))
	// A step's properties are shown only if they differ from those of its input.
	if s, ok := n.(RowStep); !ok || p.properties(n) != p.properties(s.Own().From) {
		p.line("rows", p.properties(n))
	}
}

func (p *printer) operator(op Operator) {
	x := op.Base()
	if s := x.State; s != nil {
		text := s.Name + p.flag("unbounded", !p.deriver.Of(op).Bounded) + p.flag("external", s.External)
		if s.TTL != nil {
			text += "; " + s.TTL.String()
		}
		p.line("state", text)
	}
	for _, in := range x.Inputs {
		p.line("from", fmt.Sprintf("#%d", p.numbers[in.From])+p.flag("as side 1", in.Side == 1)+
			p.option("key", p.columns(in.Key...)+p.exprs(in.KeyExprs...))+p.option("order", p.columns(in.Order...))+
			p.option("arguments", p.exprs(slices.Concat(in.Args...)...))+p.option("fields", p.columns(in.Fields...))+
			p.option("remove if", p.exprs(in.Remove)))
	}
}

func (p *printer) properties(n Node) string {
	r, text := p.deriver.Of(n), "append-only"
	if r.Updating() {
		text = "updating"
	}
	return text + p.flag("key ("+p.columns(r.Key...)+")", r.Unique) + p.flag("event time", r.Timed) +
		p.flag("not deterministic", !r.Deterministic)
}

func (p *printer) line(label, text string) {
	if text != "" {
		fmt.Fprintf(p, "    %s: %s\n", label, text)
	}
}

// option returns a named setting to append to a line, or nothing if its value is empty.
func (p *printer) option(name, value string) string { return p.flag(name+" "+value, value != "") }

func (p *printer) duration(name string, d time.Duration) string {
	return p.flag(name+" "+d.String(), d != 0)
}

func (*printer) flag(name string, set bool) string {
	if !set {
		return ""
	}
	return "; " + name
}

func (p *printer) column(id ColumnID) string { return fmt.Sprintf("%s@%d", p.names[id], id) }

func (p *printer) columns(ids ...ColumnID) string {
	var all []string
	for _, id := range ids {
		if id != 0 {
			all = append(all, p.column(id))
		}
	}
	return strings.Join(all, ", ")
}

func (p *printer) exprs(list ...*scalar.Expr) string {
	var all []string
	for _, e := range exprs(list...).Exprs {
		all = append(all, e.Format(p.column))
	}
	return strings.Join(all, ", ")
}

func (*printer) values(values []Value) string {
	var all []string
	for _, v := range values {
		all = append(all, v.Fn+strings.TrimSuffix("("+v.Param+")", "()"))
	}
	return strings.Join(all, ", ")
}
