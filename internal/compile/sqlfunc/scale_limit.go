package sqlfunc

import (
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// ScaleLimit is the most digits after the point that a numeric of Varying scale can have, if that is Known.
type ScaleLimit struct {
	Digits int
	Known  bool
}

// Limit returns the limit of a Value.Text that is chosen among fixed scales, as in coalesce(sum(price), 0).
func (o ScaleOrigins) Limit(text *scalar.Expr) ScaleLimit {
	return scaleLimits{o.Lineage, map[scalar.ColumnID]ScaleLimit{}}.of(text)
}

type scaleLimits struct {
	lineage map[scalar.ColumnID][]*scalar.Expr
	columns map[scalar.ColumnID]ScaleLimit // the results so far
}

func (l scaleLimits) of(text *scalar.Expr) ScaleLimit {
	switch {
	case isNull(text):
		return ScaleLimit{Known: true}
	case text.Type.Kind != vec.String: // another argument of an aggregate
	case text.Op == scalar.If:
		return l.largest(text.Args[1:])
	case text.Op == scalar.Coalesce:
		return l.largest(text.Args)
	case text.Op == scalar.Column:
		if _, ok := l.columns[text.Column]; !ok {
			l.columns[text.Column] = ScaleLimit{} // ends a recursion
			l.columns[text.Column] = l.largest(l.lineage[text.Column])
		}
		return l.columns[text.Column]
	case isConstant(text):
		return ScaleLimit{Digits: scaleOfText(text.Value.Str()), Known: true}
	case text.Func == withScale.scalar && isConstant(text.Args[1]) && !isNull(text.Args[1]):
		digits := int(text.Args[1].Value.Int())
		return ScaleLimit{Digits: digits, Known: digits != Varying}
	}
	return ScaleLimit{}
}

func (l scaleLimits) largest(texts []*scalar.Expr) ScaleLimit {
	largest := ScaleLimit{Known: len(texts) > 0}
	for _, text := range texts {
		limit := l.of(text)
		largest.Digits = max(largest.Digits, limit.Digits)
		largest.Known = largest.Known && limit.Known
	}
	return largest
}
