package steps

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/rel"
)

// timingCall stands for the setting timing in the text of a plan.
const timingCall = "window_timing()"

// addTiming adds the value of the setting timing to an aggregate, for one of its inputs.
func (s *aggregateStep) addTiming(c *typeChecker, in *rel.Input, isFirst bool) {
	a := s.operator
	name := s.timing.Text
	in.Args = append(in.Args, nil)
	if !isFirst {
		return
	}
	isTaken := slices.ContainsFunc(a.NewResults(), func(f types.Field) bool { return f.Name == name })
	switch {
	case a.Windows == nil || a.Windows.Counts():
		c.Add(s.timing.KeyAt, "remove timing", "timing needs tumbling, sliding or session windows")
	case a.Emit == 0:
		c.Add(s.timing.KeyAt, "remove timing", "no stream begins at %s", s.stream.name)
	case s.emit.Str() == "closed":
		c.Add(s.timing.KeyAt, "remove timing, or set emit: updates", "the rows of closed windows are all final")
	case isTaken:
		c.Add(s.timing.At, "set another name", "the aggregate already has a field %s", name)
	}
	field := types.Field{Name: name, Type: aggfunc.WindowTiming.Result()}
	a.Values = append(a.Values, rel.NewValue(field, aggfunc.WindowTiming, "", timingCall, nil))
}
