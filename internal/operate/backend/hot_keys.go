package backend

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/base/effort"
	"github.com/tridentd/tridentd/internal/base/hotkey"
	"github.com/tridentd/tridentd/internal/base/safetext"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/monitor"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/state"
)

// describeHotKey puts the hot key of an operator in the user's words, as far as readers may see it.
func describeHotKey(p *plan.Plan, op *run.Operator, k run.HotKey) *server.HotKey {
	described := &server.HotKey{Fraction: math.Round(100*k.Fraction) / 100}
	key := "one key, which is hidden from readers"
	if !query.HidesOperators(p) {
		described.Key, key = keyParts(p, op, k)
	}
	step := monitor.Describe(p, p.Outline, effort.Usage{Stage: op.Last})
	described.Message = safetext.EscapeLine(
		fmt.Sprintf("about %.0f%% of the recent rows of %s have %s", 100*described.Fraction, step, key))
	return described
}

// keyParts returns the columns of a key, and a text such as `shop = 7, item = "tea"`.
func keyParts(p *plan.Plan, op *run.Operator, k run.HotKey) (parts []server.KeyPart, text string) {
	var terms []string
	for i, c := range k.Columns {
		part := server.KeyPart{Column: c.Name}
		shown := "null"
		switch {
		case i >= len(k.Key):
			shown = hotkey.Omitted
			part.Value = new(shown)
		case !k.Key[i].IsNull():
			shown = keyText(p, op, c, k.Key[i])
			part.Value = new(shown)
			if k.Key[i].Kind() == value.String {
				shown = strconv.Quote(shown)
			}
		}
		parts = append(parts, part)
		terms = append(terms, c.Name+" = "+shown)
	}
	return parts, strings.Join(terms, ", ")
}

// keyText writes a value of a key column, which is not null, as a query does.
func keyText(p *plan.Plan, op *run.Operator, c state.Column, v value.Value) string {
	if p.Outline == nil {
		return string(value.AppendText(nil, v))
	}
	t, isDeclared := declaredType(p, op, c)
	switch {
	case c.Type == "bytes" && t != sqltype.Bytea: // the key of an array, an interval or a document cannot be decoded
		return hotkey.Omitted
	case v.Kind() == value.String: // also the start of a long value
		return v.Str()
	case !isDeclared: // a time may then be a date or a local timestamp, which another zone than UTC would shift
		return query.TextOf(v, sqltype.OfColumn(types.Of(types.Named(c.Type)).Type), "UTC")
	}
	return query.TextOf(v, t, p.Definition.TimeZone)
}

// declaredType returns the type of the column that has the name and the representation of a key column, in the nearest of
// the views and tables around an operator. The operator itself knows only the representation.
func declaredType(p *plan.Plan, op *run.Operator, key state.Column) (_ sqltype.Type, found bool) {
	x := p.Outline.InternalOf(op.Stage)
	if x == nil {
		return sqltype.Type{}, false
	}
	for _, r := range p.Outline.Upstream(x.Serves...) {
		for _, c := range p.SQLColumns[r.Name] {
			if c.Name == key.Name && c.Type.Column().Kind == types.Named(key.Type) {
				return c.Type, true
			}
		}
	}
	return sqltype.Type{}, false
}
