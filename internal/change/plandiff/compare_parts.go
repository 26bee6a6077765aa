package plandiff

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/plan"
)

// parts compares sources or tables.
func (c *comparison) parts(kind string, was, is []plan.Part) {
	for _, name := range namesOf(was, is, func(p plan.Part) string { return p.Name }) {
		w, i := part(was, name), part(is, name)
		switch {
		case w == nil && kind == Source:
			d := Difference{Kind: kind, Name: name, Aspect: "added", Is: settingText(i, "input"), Means: "it begins as its start setting says"}
			if like := removedSource(was, is, i); like != "" {
				c.like[name] = like
				d.Need = Rename
				d.Like = like
				d.Means = fmt.Sprintf("it reads what %s read, which is gone", like)
			}
			c.add(d)
		case w == nil:
			c.add(Difference{Kind: kind, Name: name, Aspect: "added", Is: settingText(i, "input"), Means: "it is read at the start"})
		case i == nil && kind == Source:
			c.add(Difference{Kind: kind, Name: name, Aspect: "removed", Was: settingText(w, "input"), Means: "its positions are kept"})
		case i == nil:
			c.add(Difference{Kind: kind, Name: name, Aspect: "removed", Was: settingText(w, "input"), Means: "its last content is kept"})
		default:
			c.settings(kind, w, i)
		}
	}
}

func (c *comparison) settings(kind string, was, is *plan.Part) {
	if slices.EqualFunc(was.Settings, is.Settings, sameSetting) {
		return
	}
	feeds := c.fed(kind, was.Name)
	for _, name := range namesOf(was.Settings, is.Settings, func(s plan.Setting) string { return s.Name }) {
		w, i := setting(was, name), setting(is, name)
		if w.Value == i.Value || c.isUnrecorded(w, i) {
			continue
		}
		d := Difference{Kind: kind, Name: was.Name, Aspect: name, Was: w.Value, Is: i.Value}
		_, d.Retypes = plantext.ParseTypeSetting(name)
		switch {
		case name == plan.DeclaredKeys && plan.ChecksKeys(*is) && len(feeds) > 0:
			d.Need, d.States = Accept, feeds
			d.Means = "the keys of its earlier records have not been checked, so a tombstone could delete the wrong row"
		case w.Policy || i.Policy:
			d.Means = "it counts from now on"
		case kind == Source && c.reordersDecoded(was.Name, w, i):
			d.Means = "only the order of the fields differs"
		case kind == Source && c.editsOnlyStreamColumns(was.Name, w, i):
			d.Means = "it counts from now on"
		case statesMilliseconds(w, i):
			d.Means = "its numbers have been read as milliseconds already"
		case kind == Source && sameList(w, i):
			d.Means = "added entries begin at the start setting; the positions of removed entries are kept"
		case d.Retypes && c.keepsKeylessTable(was.Name):
			d.Need, d.States = Rebuild, feeds
			d.Means = "the table has no primary key, so updates and deletes would no longer find its stored rows"
		case len(feeds) > 0:
			d.Need, d.States = Accept, feeds
		}
		c.add(d)
	}
}

// isUnrecorded reports whether only one definition has a setting, although the other pipeline may have had it too.
func (c *comparison) isUnrecorded(was, is plan.Setting) bool {
	if was.Optional == is.Optional {
		return false
	}
	return MayOmit(&c.was, is) || was.Optional && !isDefault(was)
}

// MayOmit reports whether a stored definition can lack a setting although its pipeline had it. That holds for optional
// settings, with one exception: every release that sets Definition.Upgraded also records the DEFAULT of each column.
func MayOmit(stored *plan.Definition, s plan.Setting) bool {
	recordsDefaults := stored.Upgraded != 0
	if isDefault(s) && recordsDefaults {
		return false
	}
	return s.Optional
}

func isDefault(s plan.Setting) bool {
	_, ok := plantext.ParseDefaultSetting(s.Name)
	return ok
}

// keepsKeylessTable reports whether both definitions have the named table, and it has no primary key.
func (c *comparison) keepsKeylessTable(name string) bool {
	was, is := c.was.State(name), c.is.State(name)
	return was != nil && is != nil && isKeyedByRow(&is.Schema)
}

// sameList reports whether two settings differ only in their lists of items, and those have an item in common.
func sameList(was, is plan.Setting) bool {
	if !slices.ContainsFunc(was.Items, func(item string) bool { return slices.Contains(is.Items, item) }) {
		return false
	}
	return slices.ContainsFunc(plantext.ParseInput(was.Value, was.Items), func(in plantext.Input) bool {
		in.Items = is.Items
		return in.String() == is.Value
	})
}

// fed lists the states that depend on the named source or static table in both definitions, except for failure states.
func (c *comparison) fed(kind, name string) []string {
	uses := func(s *plan.StateDefinition) bool {
		if kind == Table {
			return slices.Contains(s.Tables, name)
		}
		return slices.ContainsFunc(s.Paths, func(w plan.Path) bool { return w.Source == name })
	}
	var all []string
	for i := range c.is.States {
		s := &c.is.States[i]
		if !uses(s) || c.is.Roles.Is(s.Schema.Name, plan.RoleFailures) {
			continue
		}
		if w := c.was.State(s.Schema.Name); w != nil && uses(w) {
			all = append(all, s.Schema.Name)
		}
	}
	return all
}

// removedSource returns the name of a removed source that has the same required settings as p, or "".
func removedSource(was, is []plan.Part, p *plan.Part) string {
	for i := range was {
		if part(is, was[i].Name) == nil && len(p.Settings) > 0 && slices.EqualFunc(required(&was[i]), required(p), sameSetting) {
			return was[i].Name
		}
	}
	return ""
}

// required returns the settings of a part that are not optional.
func required(p *plan.Part) []plan.Setting {
	return slices.DeleteFunc(slices.Clone(p.Settings), func(s plan.Setting) bool { return s.Optional })
}

func sameSetting(a, b plan.Setting) bool { return a.Name == b.Name && a.Value == b.Value }
