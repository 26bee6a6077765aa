package failing

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Settings describe a failure state. They are stored in its schema, so that a reader needs no plan.
type Settings struct {
	// Stops says that the state of a view or sink stays empty, because its own failing rows stop the run.
	Stops bool
	// View says that the state belongs to a view.
	View bool
	// Upstream names the other failure states that make a view unreadable, or hold a sink.
	Upstream []string
}

// The names of the columns that hold the settings.
const (
	stopsColumn    = "stops the run"
	viewColumn     = "of a view"
	upstreamPrefix = "after "
)

// Schema returns the schema of the failure state that accompanies the state owner.
func (s Settings) Schema(owner string) state.Schema {
	schema := state.Schema{Name: plan.RoleFailures.Of(owner), Kind: "opaque"}
	add := func(name string) { schema.Values = append(schema.Values, state.Column{Name: name}) }
	if s.Stops {
		add(stopsColumn)
	}
	if s.View {
		add(viewColumn)
	}
	for _, name := range s.Upstream {
		add(upstreamPrefix + name)
	}
	return schema
}

// Stops returns Settings.Stops of a failure state.
func Stops(s state.Schema) bool { return slices.Contains(s.Values, state.Column{Name: stopsColumn}) }

// ViewOf returns the name of the view whose failure state s is. ok is false for any other state.
func ViewOf(roles plan.Roles, s state.Schema) (view string, ok bool) {
	id := roles[s.Name]
	return id.Owner, id.Role == plan.RoleFailures && slices.Contains(s.Values, state.Column{Name: viewColumn})
}

// WithUpstream returns Settings.Upstream of a failure state, followed by its own name.
func WithUpstream(s state.Schema) (names []string) {
	for _, c := range s.Values {
		if name, upstream := strings.CutPrefix(c.Name, upstreamPrefix); upstream {
			names = append(names, name)
		}
	}
	return append(names, s.Name)
}

// OfSink names the failure states whose rows hold a sink.
func OfSink(d *plan.Definition, s plan.QuerySink) []string {
	own := d.Companion(s.State, plan.RoleFailures)
	if own == nil {
		return nil
	}
	return WithUpstream(own.Schema)
}
