package steps

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/plan"
)

// A state has the only copy of its closed windows, unless a sink or another state receives all its results. This file
// chooses the retention of a window that has none.

// retention returns how long the closed windows of the step are kept.
func (s *windowStep) retention(m *model) time.Duration {
	if n := s.n.Get("retention"); n != nil {
		return n.Duration
	}
	if m.deliversAll(s.stream.name, map[string]bool{}) {
		return plan.DefaultRetention
	}
	return plan.UnlimitedRetention
}

// deliversAll reports whether all rows of a stream reach a sink or a state. visited guards against cycles, which are
// reported elsewhere.
func (m *model) deliversAll(stream string, visited map[string]bool) bool {
	if visited[stream] {
		return false
	}
	visited[stream] = true
	has := func(from []*setting.Node) bool { return slices.ContainsFunc(from, setting.HasText(stream)) }
	if slices.ContainsFunc(m.Sinks, func(s *decl.Sink) bool { return has(s.From) }) {
		return true
	}
	return slices.ContainsFunc(m.streams, func(s *streamDecl) bool {
		takesAll := has(s.from) && !slices.ContainsFunc(s.steps, mayOmitRows)
		return takesAll && (s.aggregates() || m.deliversAll(s.name, visited))
	})
}

// mayOmitRows is false for the steps that are known to take or to forward each row.
func mayOmitRows(st *stepDecl) bool {
	switch st.role {
	case roleWindow, roleGroup, roleState:
		return false
	default:
		return !slices.Contains([]string{"set", "keep", "drop", "sort", "repartition", "to_events"}, st.name)
	}
}

// defineRetention records in a definition which retention the state of a step has by default.
func (c *typeChecker) defineRetention(d *plan.Definition, def *plan.StateDefinition, st *stepDecl) {
	a, ok := c.operators[st].(*rel.Aggregate)
	if !ok || a.Windows == nil || a.State == nil {
		return
	}
	if a.Windows.Counts() && c.Builder.Retracted(a) { // such windows never close
		return
	}
	setsRetention := func(w *stepDecl) bool { return w.role == roleWindow && w.n.Has("retention") }
	switch {
	case slices.ContainsFunc(st.stream.steps, setsRetention):
	case a.Windows.Retention == plan.UnlimitedRetention:
		def.KeepsWindows = true
	default:
		d.ForwardedWindows = append(d.ForwardedWindows, a.State.Name)
	}
}
