package yaml

import (
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/lang/bind"
)

// eventTime reads the field or the expression of a source's setting time, and reports whether it has one.
func (b *modeler) eventTime(s *sourceDecl, n *node) bool {
	switch field, x := n.get("field"), n.get("expr"); {
	case field != nil && x != nil:
		b.add(x.keyAt, "", "time has either a field or an expr")
	case field != nil:
		s.timeField = field
	case x != nil:
		s.timeField, s.timeExpr = x, &b.exprs(nil, "", x)[0]
	case !n.has("field") && !n.has("expr"):
		b.add(n.keyAt, "", "time needs field or expr")
	}
	return s.timeField != nil
}

// computeTime makes an expression the event time of a source.
func (c *typeChecker) computeTime(s *bind.Source, x exprDecl) {
	switch bound, errs := x.e.Bind(s.Env().Scope); {
	case len(errs) > 0:
		c.exprError(x.n, errs)
	case bound.Type.Kind != vec.Time:
		c.add(x.n.place(0), "convert it with timestamp(), timestamp_s() or parse_time()",
			"event time needs a timestamp, this is %s", typeText(bound.Type))
	default:
		s.ComputeTime(bound)
	}
}
