package algebra

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// String prints the tree for people. The text is not stable between releases.
func (n *Node) String() string { return strings.Join(n.Lines(nil), "\n") + "\n" }

// Lines prints the tree with a line for each node, and its inputs indented below it. note, if it is not nil, returns a
// remark on a node, and whether to leave its inputs out.
func (n *Node) Lines(note func(*Node) (remark string, leaf bool)) []string {
	p := printer{names: map[ID]string{}, aliases: map[*Node]string{}, taken: map[string]int{}, note: note}
	p.name(n)
	p.node(n, "")
	return p.lines
}

type printer struct {
	names   map[ID]string
	aliases map[*Node]string // the name that is printed for each table
	taken   map[string]int
	note    func(*Node) (string, bool)
	lines   []string
}

// name gives each column of a tree a name of its own.
func (p *printer) name(n *Node) {
	for _, in := range n.In {
		p.name(in)
	}
	prefix := ""
	if n.Op == Table {
		p.aliases[n] = p.unique(cmp.Or(n.Alias, n.Name), "table ")
		prefix = p.aliases[n] + "."
	}
	for _, c := range n.Into {
		p.names[c.ID] = p.unique(prefix+c.Name, "")
	}
}

func (p *printer) unique(name, kind string) string {
	p.taken[kind+name]++
	if p.taken[kind+name] > 1 {
		return fmt.Sprintf("%s_%d", name, p.taken[kind+name])
	}
	return name
}

func (p *printer) node(n *Node, indent string) {
	line, leaf := indent+strings.TrimSpace(p.text(n)), false
	if p.note != nil {
		var remark string
		remark, leaf = p.note(n)
		if remark != "" {
			line += "  [" + remark + "]"
		}
	}
	p.lines = append(p.lines, line)
	if !leaf {
		for _, in := range n.In {
			p.node(in, indent+"  ")
		}
	}
}

func (p *printer) text(n *Node) string {
	into := p.columns(IDs(n.Into))
	switch n.Op {
	case Table:
		if alias := p.aliases[n]; alias != n.Name {
			return "table " + n.Name + " as " + alias
		}
		return "table " + n.Name
	case Single:
		return "one row"
	case Shared:
		return "shared " + n.Name + clause("for", p.columns(n.Keys)) + clause("as", into)
	case Reference:
		return "view " + n.Name + clause("as", into)
	case Filter:
		return "filter " + p.conditions(n.Exprs)
	case Project:
		if n.Known != nil && len(n.Into) == 0 {
			return "keep the keys of the joined rows"
		}
		return "project " + p.definitions(n.Into, each(n.Exprs, p.expr))
	case Unnest:
		return "unnest " + p.expr(n.Exprs[0]) + " as " + into
	case Window, Session:
		return n.Windows.String() + " of " + p.expr(n.Exprs[0]) + clause("per", p.columns(n.Keys)) + " as " + into
	case Join, Lookup:
		return p.join(n)
	case Aggregate:
		if n.ShowsOpen {
			return p.aggregate(n) + ", with updates while it is open" + n.Panes.text()
		}
		return p.aggregate(n)
	case Union:
		return "union " + into + " of (" + strings.Join(each(n.Columns, p.columns), "), (") + ")"
	case Recursive:
		text := "recursive " + n.Name + " " + into + " of (" + strings.Join(each(n.Columns[:2], p.columns), "), (") + ")"
		if n.Distinct {
			text += " without duplicates"
		}
		return text
	case Working:
		return "last round of " + n.Name + clause("as", into)
	case Rank:
		text := "rank " + into + " = " + string(n.Ranking) + "()"
		if n.Limit > 0 {
			text = fmt.Sprintf("top %d by %s = %s()", n.Limit, into, n.Ranking)
		}
		text += p.order(n)
		if n.ShowsOpen {
			return text + ", with updates until the window closes" + n.Panes.text()
		}
		if n.Closes != nil {
			text += " when the window closes"
		}
		return text
	case Over:
		text := "over " + p.calls(n) + p.order(n)
		if n.Rows > 0 {
			text += fmt.Sprintf(" in the last %d rows", n.Rows)
		} else if n.Range > 0 {
			text += " in the last " + n.Range.String()
		}
		return text + p.closing(n)
	case Track:
		text := "track " + p.definitions(n.Into, each(n.Exprs, p.expr))
		if n.ByTimer {
			text += " with a timer for each row"
		}
		return text
	case View:
	}
	return n.Name + ": " + p.columns(n.Columns[0])
}

func (p *printer) join(n *Node) string {
	text := string(n.Kind) + " join"
	if n.FindsCurrentRow() {
		text = string(n.Kind) + " lookup"
	} else if n.Op == Lookup {
		text = string(n.Kind) + " as-of lookup"
	}
	if n.Between != nil {
		text += fmt.Sprintf(" between %s and %s", n.Between[0], n.Between[1])
	}
	if len(n.Columns) > 0 && len(n.Columns[0]) > 0 {
		text += " by (" + p.columns(n.Columns[0]) + ") = (" + p.columns(n.Columns[1]) + ")"
		if n.NullsMatch {
			text += " or both null"
		}
	}
	text += clause("seeking", p.conditions(n.Exprs[:n.Seeks]))
	return text + clause("on", p.conditions(n.Exprs[n.Seeks:])) + clause("also storing", p.columns(n.Keys))
}

func (p *printer) aggregate(n *Node) string {
	switch {
	case n.Total:
		return "total " + p.calls(n)
	case n.Closes != nil:
		return strings.TrimSpace("aggregate "+p.calls(n)) + clause("by", p.columns(n.Keys)) + p.closing(n)
	case n.Time != 0:
		return strings.TrimSpace("aggregate "+p.calls(n)) + clause("by", p.columns(n.Keys)) + " when the window closes"
	case n.Windows != Windows{}:
		return "aggregate " + p.calls(n) + clause("by", p.columns(n.Keys)) + " in " + n.Windows.String() + " as " +
			p.columns(IDs(n.Into[len(n.Calls):]))
	case len(n.Calls) == 0:
		return "distinct " + p.columns(n.Keys)
	}
	return "aggregate " + p.calls(n) + clause("by", p.columns(n.Keys))
}

func (p *printer) closing(n *Node) string {
	if n.Closes == nil {
		return ""
	}
	return fmt.Sprintf(", final %s after %s", *n.Closes, p.column(n.ClosingTime()))
}

func (w Windows) String() string {
	if w.Gap > 0 {
		return "sessions with gap " + w.Gap.String()
	}
	size, slide := w.Size.String(), w.Slide.String()
	if months, every := w.Months(); months > 0 {
		size = fmt.Sprint(months, "mo")
		slide = fmt.Sprint(every, "mo")
	}
	text := "windows " + size
	if w.Slide != w.Size {
		text += " every " + slide
	}
	if w.Offset != 0 {
		text += " offset " + w.Offset.String()
	}
	return text + clause("zone", w.Zone)
}

func (p *printer) order(n *Node) string {
	order := each(n.Order, func(s Sort) string {
		if s.Descending {
			return p.column(s.Column) + " desc"
		}
		return p.column(s.Column)
	})
	return clause("per", p.columns(n.Keys)) + clause("in order", strings.Join(order, ", ")) + clause("then", p.columns(n.Ties))
}

func (p *printer) calls(n *Node) string {
	return p.definitions(n.Into, each(n.Calls, func(c Call) string {
		args := each(c.Args, p.expr)
		if c.Param != "" {
			args = append(args, c.Param)
		}
		return c.Fn + "(" + strings.Join(args, ", ") + ")"
	}))
}

func (p *printer) definitions(into []Column, texts []string) string {
	for i := range texts {
		texts[i] = p.column(into[i].ID) + " = " + texts[i]
	}
	return strings.Join(texts, ", ")
}

func (p *printer) conditions(all []*scalar.Expr) string {
	return strings.Join(each(all, p.expr), " and ")
}
func (p *printer) expr(e *scalar.Expr) string { return sqlfunc.Readable(e).Format(p.column) }
func (p *printer) column(id ID) string        { return p.names[id] }
func (p *printer) columns(ids []ID) string    { return strings.Join(each(ids, p.column), ", ") }

// clause returns a word and a text to append to a line, or nothing if the text is empty.
func clause(word, text string) string {
	if text == "" {
		return ""
	}
	return " " + word + " " + text
}

func (p Panes) text() (text string) {
	if p.AllowedLateness > 0 {
		text += ", allowed lateness " + p.AllowedLateness.String()
	}
	if p.HasEarly {
		text += ", early results every " + p.EarlyInterval.String()
	}
	return text
}
