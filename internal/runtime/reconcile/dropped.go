package reconcile

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/plan"
)

// keptChecks is the number of checks for which a dropped view is maintained. That is three minutes by default.
const keptChecks = 36

// keptViews names the dropped views that the wanted version still has. Those that another process has kept are not among
// them, because their age is unknown.
func (m *importer) keptViews(running Running, found *plan.Import) []string {
	have, followed := running.Plan.Import(), running.Plan.Following.Views
	if followed.Keep == nil {
		return nil
	}
	now := time.Now()
	m.dropped.Forget(func(name string) bool { return have.Relations[name] == "" || found.Relations[name] != "" })
	for _, name := range have.Views {
		if have.Relations[name] != "" && found.Relations[name] == "" && found.Refused[name] == "" {
			m.dropped.Drop(name, now.Add(keptChecks*followed.Every), len(have.Views))
		}
	}
	kept := m.dropped.Kept(now)
	if len(kept) == 0 {
		return nil
	}
	troubled := withReaders(running.Plan, running.troubled())
	for _, name := range kept {
		if running.Slow || slices.Contains(troubled, name) {
			m.dropped.Discard(name)
		}
	}
	return m.dropped.Kept(now)
}

// troubled names the views that are suspended or fail, and the imported tables that have been altered or replaced.
func (r Running) troubled() []string {
	if r.Exec == nil {
		return nil
	}
	names := slices.Concat(r.SuspendedViews(), r.FailedViews)
	for _, in := range r.Exec.Inboxes() {
		for _, t := range in.States() {
			if t.Suspension != nil {
				names = append(names, t.Name)
			}
		}
	}
	for _, a := range r.Plan.Definition.Adopted {
		if table := r.Plan.Outline.Relation(a.Source); table != nil && table.Imported {
			names = append(names, a.Source)
		}
	}
	return names
}

// keep sets the dropped views that the wanted version has.
func (d *difference) keep(views []string) {
	if slices.Equal(views, d.kept) {
		return
	}
	d.kept = views
	d.wanted = d.running.Following.Views.Keep(d.have, d.found, views)
}

// discards reports whether the running version maintains a dropped view that the wanted one lacks.
func (d difference) discards() bool {
	return slices.ContainsFunc(d.have.Dropped, func(name string) bool { return d.wanted.Relations[name] == "" })
}
