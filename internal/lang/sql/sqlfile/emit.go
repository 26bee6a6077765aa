package sqlfile

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
)

// Emit is the option of a materialized view or a sink that asks for final results, or for the updates of open windows.
const Emit = "emit"

// These options of a view or a sink set its algebra.Panes.
const (
	allowedLateness = "allowed_lateness"
	earlyResults    = "early_results"
)

// EmitOptions lists the options that say when a materialized view or a sink gets its results.
func EmitOptions() []string { return []string{Emit, allowedLateness, earlyResults} }

func isEmit(o Option) bool { return o.Name() == Emit }

// readEmitOptions gives a view or a sink what its EmitOptions ask for.
func (r *reader) readEmitOptions(rel *sqlquery.Relation, options []Option) {
	r.readEmit(rel, options)
	rel.Panes.AllowedLateness, _ = r.readPaneOption(rel, options, allowedLateness)
	rel.Panes.EarlyInterval, rel.Panes.HasEarly = r.readPaneOption(rel, options, earlyResults)
}

// readPaneOption returns the duration of an option that implies emit = 'updates', and whether it is validly set.
func (r *reader) readPaneOption(rel *sqlquery.Relation, options []Option, name string) (_ time.Duration, isSet bool) {
	i := slices.IndexFunc(options, func(o Option) bool { return o.Name() == name })
	if i < 0 {
		return 0, false
	}
	values := options[i].Values
	d, err := setting.ParseDuration(values[0].Text)
	switch {
	case len(values) > 1:
		r.errorf(values[1].At, "remove one of them", "%s is set twice", name)
	case err != nil:
		r.errorf(values[0].At, "write a duration such as '1h'", "%s cannot be %q: %v", name, values[0].Text, err)
	case rel.Final:
		r.errorf(options[i].At, "set emit = 'updates', or remove "+name,
			"%s gives a window several results, but emit = 'final' allows only one", name)
	default:
		rel.Updates = true
		return d, true
	}
	return 0, false
}

// readEmit gives a view or a sink what its option Emit asks for.
func (r *reader) readEmit(rel *sqlquery.Relation, options []Option) {
	i := slices.IndexFunc(options, isEmit)
	if i < 0 {
		return
	}
	first := options[i].Values[0].Text
	for _, v := range options[i].Values {
		switch {
		case v.Text != "final" && v.Text != "updates":
			r.errorf(v.At, "write emit = 'updates' to see open windows, or emit = 'final' for rows that never change",
				"emit cannot be %q", v.Text)
			return
		case v.Text != first:
			r.errorf(v.At, "remove one of them", "emit cannot be both %q and %q", first, v.Text)
			return
		}
	}
	rel.Final = first == "final"
	rel.Updates = first == "updates"
}
