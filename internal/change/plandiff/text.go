package plandiff

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/lists"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/window"
)

// namesOf returns the names that occur in a or in b, sorted and without duplicates.
func namesOf[T any](a, b []T, name func(T) string) []string {
	all := append(lists.Map(a, name), lists.Map(b, name)...)
	slices.Sort(all)
	return slices.Compact(all)
}

func part(all []plan.Part, name string) *plan.Part {
	at, found := slices.BinarySearchFunc(all, name, func(p plan.Part, name string) int { return strings.Compare(p.Name, name) })
	if found {
		return &all[at]
	}
	return lists.Find(all, func(p plan.Part) bool { return p.Name == name }) // a source that returns is appended
}

func flow(all []plan.Flow, name string) *plan.Flow {
	return lists.Find(all, func(f plan.Flow) bool { return f.Name == name })
}

func setting(p *plan.Part, name string) plan.Setting {
	for _, s := range p.Settings {
		if s.Name == name {
			return s
		}
	}
	return plan.Setting{Name: name}
}

func settingText(p *plan.Part, name string) string { return setting(p, name).Value }

func pathsFrom(all []plan.Path, source string) []plan.Path {
	return lists.Filter(all, func(w plan.Path) bool { return w.Source == source })
}

func stepsText(steps []string) string {
	if len(steps) == 0 {
		return "nothing"
	}
	return strings.Join(steps, " | ")
}

// schemaText describes the columns and the windows of a state. It omits the name and the retention.
func schemaText(s *state.Schema) string {
	text := cmp.Or(phrase.And(lists.Map(s.Values, columnText)), "an entry")
	if len(s.Key) > 0 {
		text += " for each " + phrase.And(lists.Map(s.Key, columnText))
	}
	return text + windowText(s.Window)
}

func columnText(c state.Column) string {
	if c.Agg != "" {
		return fmt.Sprintf("%s (%s of %s)", c.Name, c.Agg, c.Type)
	}
	if c.Type == "" { // it stands for a setting of an operator
		return c.Name
	}
	return fmt.Sprintf("%s (%s)", c.Name, c.Type)
}

func windowText(w *state.Window) string {
	if w == nil {
		return ""
	}
	size, slide := durationText(w.Size), durationText(w.Slide)
	if w.Calendar {
		layout := window.Layout{Size: w.Size, Slide: w.Slide, Calendar: true}
		months, every := layout.Months()
		size = phrase.Count(int64(months), "month", "months")
		slide = phrase.Count(int64(every), "month", "months")
	}
	text := " in windows of " + size
	if w.Slide != 0 {
		text += " every " + slide
	}
	if w.Offset != 0 {
		text += " offset " + durationText(w.Offset)
	}
	if w.Zone != "" {
		text += " in " + w.Zone
	}
	if w.ByBatch {
		text += " of batch time"
	}
	if w.AllowedLateness != 0 {
		text += " with an allowed lateness of " + durationText(w.AllowedLateness)
	}
	return text
}

// formOf returns, as JSON, the parts of a schema that determine how its rows are encoded.
func formOf(s *state.Schema) string {
	c := *s
	c.Name = ""
	blank := func(cols []state.Column) []state.Column {
		cols = slices.Clone(cols)
		for i := range cols {
			cols[i].Name = ""
		}
		return cols
	}
	c.Key = blank(c.Key)
	if c.Kind != "opaque" { // in an opaque value, a column's name identifies a part of the value, so it matters
		c.Values = blank(c.Values)
	}
	if c.Window != nil {
		w := *c.Window
		w.Retention = 0
		c.Window = &w
	}
	b, err := json.Marshal(c)
	if err != nil {
		panic(err) // a Schema holds only strings and numbers
	}
	return string(b)
}

func durationText(ns int64) string { return time.Duration(ns).String() }

func retentionText(ns int64) string {
	if time.Duration(ns) == plan.UnlimitedRetention {
		return "unlimited"
	}
	return durationText(ns)
}
