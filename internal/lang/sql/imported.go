package sql

import (
	"cmp"
	"errors"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/client/pgsource"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file has what differs for a file that follows the views of its database.

const viewsOption = "views"

// Followed says which views of which database a file follows.
type Followed struct {
	Database pgsource.Database
	Patterns []string
	// Stated names the file's settings of the locale and of the styles of text, such as datestyle.
	Stated []string
	sqlfile.Demands
}

// Importer returns the source of the views that a file follows.
type Importer func(Followed) plan.ViewSource

// readFollowed sets s.followed.
func (s *script) readFollowed(d *decl.Declaration, env func(string) (string, bool)) {
	connection := d.Settings.Get("connections").Get("postgres")
	views := connection.Get(viewsOption)
	if views == nil || s.content.Merged == nil {
		return
	}
	f := Followed{Patterns: views.Texts(), Demands: s.content.Merged.Demands()}
	f.Stated = slices.Sorted(maps.Keys(s.content.LocaleLines))
	f.Database = pgsource.Database{
		URL: connection.Get("url").Str(), PasswordFile: connection.Get("password_file").Str(),
		Publication: connection.Get("publication").Str(), Resync: connection.Get("on_gap").Str() == "resync",
	}
	if every := connection.Get("check_every"); every != nil {
		f.Database.Poll = every.Duration
	}
	for i, sink := range f.Sinks {
		f.Sinks[i].URL = os.Expand(sink.URL, func(name string) string {
			if value, ok := env(name); ok {
				return value
			}
			return ""
		})
	}
	s.followed = f
	s.failsOnlyViews = !slices.ContainsFunc(d.Sources, func(source *decl.Source) bool { return !source.FailsViews })
	for _, pattern := range f.Patterns {
		if !pgsource.IsPattern(pattern) || strings.Contains(pattern, ",") {
			s.Add(views.At, "write it as 'revenue', or as a list such as 'reports.*', 'daily_*'",
				"%q is not a valid pattern of names", pattern)
		}
	}
	if d.Settings.Get("cluster") != nil {
		s.Add(views.At, "use standbys instead", "a cluster cannot follow the views of a database")
	}
	if s.content.Merged.Import == nil {
		d.Notes = append(d.Notes, "the views "+strings.Join(f.Patterns, ", ")+" come from the database. To check them, "+
			"and the file's own tables, views, indexes and sinks, run tridentd validate with --database")
	}
}

// servesOnlyImports reports whether only imported views can read a table. The import checks each of those against the
// table's policies.
func (s *script) servesOnlyImports(table string) bool {
	m := s.content.Merged
	return m != nil && m.Import != nil && !m.Declares(table) && !slices.Contains(s.followed.Reads, table)
}

// describeImport completes a plan that has its outline.
func (s *script) describeImport(pl *plan.Plan) {
	m := s.content.Merged
	if m == nil || s.importer == nil {
		return
	}
	pl.Definition.Import = m.Import
	pl.Following.Views = &plan.FollowedViews{
		Every: cmp.Or(s.followed.Database.Poll, pgsource.DefaultPoll), AnyServer: s.followed.Database.Resync,
		Open:   func() plan.ViewSource { return s.importer(s.followed) },
		Blame:  s.blame,
		Inputs: sqlfile.ViewInputs,
		Revert: sqlfile.RevertViews,
		Server: s.followed.Database,
	}
	if s.failsOnlyViews { // otherwise a dropped view could stop the run, or reject rows
		pl.Following.Views.Keep = m.KeepViews
	}
	o := pl.Outline
	for _, r := range o.Relations {
		if !m.Declares(r.Name) && !slices.Contains(m.Import.Views, r.Name) {
			r.Hidden = true
			r.Unreadable = "is imported only for the views that read it"
			r.Remedy = "read one of those, or add a view of it to the file"
		}
	}
	for _, name := range slices.Sorted(maps.Keys(m.Unavailable)) {
		at := slices.IndexFunc(o.Relations, func(r *plan.Relation) bool { return r.Name == name })
		if at < 0 {
			at = len(o.Relations)
			o.Relations = append(o.Relations, &plan.Relation{Name: name, Kind: plan.KindView})
		}
		r := o.Relations[at]
		isDropped := !m.Declares(name) && slices.Contains(m.Import.Dropped, name)
		r.Refused = !isDropped
		r.Hidden = r.Hidden || isDropped
		r.Unreadable = "is not available: " + m.Unavailable[name]
		if m.IsSink(name) {
			r.Kind = plan.KindSink
			r.Held = m.Unavailable[name]
		}
		r.Remedy = "it returns by itself once the cause is gone"
	}
	for _, r := range o.Relations {
		r.Imported = !m.Declares(r.Name)
	}
}

// blame implements plan.FollowedViews.Blame.
func (s *script) blame(i *plan.Import, err error) map[string]string {
	merged := s.content.Merged.With(i)
	problems, _ := errors.AsType[diag.Problems](err)
	omitted := map[string]string{}
	for _, p := range slices.Backward(problems) { // the first of a statement counts
		if digest := merged.DigestAt(p.Line, p.Column); digest != "" {
			omitted[digest] = strings.TrimSuffix(p.Msg+"; "+p.Hint, "; ")
		}
	}
	return omitted
}
