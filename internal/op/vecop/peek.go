package vecop

import (
	"strings"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/plan"
)

// peekClip limits the logged text of one field, in bytes.
const peekClip = 200

type peekStep struct {
	site
	peek    *rel.Peek
	columns []*vec.Column
	shown   int // rows of this batch
}

func (s *peekStep) begin(*plan.TaskContext) { s.shown = 0 }

func (s *peekStep) run(sel []int32) []int32 {
	tc := s.t.tc
	for _, i := range sel[:min(s.peek.Log.Rows-s.shown, len(sel))] {
		row := plan.Peeked{Peek: s.peek.Log, Partition: tc.Partition, Offset: s.f.offsets[i]}
		for k, c := range s.columns {
			row.Fields = append(row.Fields, "row."+s.peek.Shows[k].Name, logValue(c, int(i)))
		}
		tc.Peeked = append(tc.Peeked, row)
		s.shown++
	}
	return sel
}

// logValue converts a value for the logger. Text is copied, and clipped if it is long.
func logValue(c *vec.Column, i int) any {
	if c.IsNull(i) {
		return nil
	}
	switch v := c.Value(i); v.Kind() {
	case value.Null:
		return nil
	case value.Bool:
		return v.Bool()
	case value.Int:
		return v.Int()
	case value.Float:
		return v.Float()
	default:
		text := value.AppendText(nil, v)
		if len(text) > peekClip {
			return strings.ToValidUTF8(string(text[:peekClip]), "") + "…"
		}
		return string(text)
	}
}
