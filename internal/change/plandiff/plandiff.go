// Package plandiff compares a pipeline's stored definition with its new one. It reports what each difference means for
// the existing states, and whether the user's decisions resolve it.
//
// A difference that changes the meaning or the encoding of an existing state is never applied automatically: it stays
// open until the user accepts it or rebuilds the state. The package does no I/O.
package plandiff

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/shape"
	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Need is the kind of decision that a difference requires from the user.
type Need uint8

const (
	Nothing Need = iota // a compatible change
	Accept              // kept states mean something else from now on
	Rebuild             // the stored rows cannot be read under the new declaration
	Rename              // a removed part and a new one appear to be the same
	Convert             // the stored values of a Go type need a function of the user
)

// String is the need in a word.
func (n Need) String() string {
	return [...]string{"nothing", "accept", "rebuild", "rename", "convert"}[n]
}

// The kinds of parts.
const (
	Source = "source"
	Table  = "table"
	State  = "state"
	Sink   = "sink"
)

// BackAgain is the Aspect of a state that returns to the pipeline while the store still has its rows.
const BackAgain = "back again"

// Difference is one thing in which two definitions differ.
type Difference struct {
	Kind, Name string
	// Aspect says how the part differs, such as "added", "removed", "input", "step 2 from lines" or "columns".
	Aspect  string
	Was, Is string // empty where there is nothing
	Need    Need
	States  []string // the kept states that it touches; for a state, itself
	// Means describes the effect of the difference if the pipeline continues with it.
	Means string
	// Like is the removed part that an added one looks like.
	Like string
	// Order is set for a state whose aggregates are edited, and all keep their values. It holds the previous
	// position of each.
	Order []int
	// Type is set if a Go type that the state stores has been edited.
	Type *TypeEdit
	// Renamed lists the fields or columns that get the values of others if the difference is accepted.
	Renamed []shape.Rename
	// Retypes says that a column of the source has another type in SQL.
	Retypes bool
	// Sink names the sink in SQL whose rows the state holds. Messages name that instead.
	Sink string
	// KeepsRetractions says that the state can still compute the retractions of its rows if the difference is accepted.
	KeepsRetractions bool
	// NeedsEmptyStart says that only Decisions.StartEmpty settles the difference of a sink.
	NeedsEmptyStart bool
	// IsOfUpgrade says that the release has changed, not the pipeline. The difference is accepted without a decision.
	IsOfUpgrade bool
}

// Subject names what differs, with its kind.
func (d *Difference) Subject() string {
	kind, name := d.KindAndName()
	return kind + " " + name
}

// KindAndName returns the two parts of Subject.
func (d *Difference) KindAndName() (kind, name string) {
	if d.Sink != "" {
		return Sink, d.Sink
	}
	return d.Kind, d.Name
}

// String is the difference in a line.
func (d *Difference) String() string { return d.Subject() + ": " + d.Text() }

// Text returns what follows the subject in String.
func (d *Difference) Text() string {
	text, feeds := d.describe()
	return text + feeds
}

// describe returns Text, split where the list of affected states begins, if there is one.
func (d *Difference) describe() (text, feeds string) {
	text = d.Aspect
	switch {
	case d.Was != "" && d.Is != "":
		text += ": was " + d.Was + ", is " + d.Is
	case d.Was != "":
		text += ": was " + d.Was
	case d.Is != "":
		text += ": " + d.Is
	}
	means := ""
	if d.Means != "" {
		means = "; " + d.Means
	}
	if d.Kind != State && len(d.States) > 0 && d.Need != Nothing {
		return text, encodeFeeds(d.States) + means
	}
	return text + means, ""
}

// Compare lists the differences, sources first, each kind by name. Both definitions are as plan.Plan.Define returns them.
func Compare(was, is plan.Definition) []Difference {
	c := comparison{was: was, is: is, like: map[string]string{}}
	c.parts(Source, was.Sources, is.Sources)
	c.parts(Table, was.Tables, is.Tables)
	c.states()
	return c.all
}

type comparison struct {
	was, is plan.Definition
	like    map[string]string // by a new source: the one that is gone and reads the same
	all     []Difference
}

func (c *comparison) add(d Difference) { c.all = append(c.all, d) }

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
		if w.Value == i.Value || w.Optional != i.Optional {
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

func (c *comparison) states() {
	for _, name := range namesOf(c.was.States, c.is.States, func(s plan.StateDefinition) string { return s.Schema.Name }) {
		w, i := c.was.State(name), c.is.State(name)
		c.types(name)
		c.maps(name)
		switch {
		case c.was.Roles.Is(name, plan.RoleFailures), c.is.Roles.Is(name, plan.RoleFailures):
			// A failure state is added and removed with the setting on_bad_record, and otherwise follows its owner.
		case w == nil && c.is.Roles.Is(name, plan.RoleSlides) && c.was.State(c.is.Roles.Owner(name)) != nil:
			// It can begin empty, because its results are added to the rows of its owner.
		case w == nil:
			d := Difference{Kind: State, Name: name, Aspect: "added", Is: schemaText(&i.Schema), States: []string{name}, Means: "it begins empty, with what comes from now on"}
			if wouldMiss(&c.was, &c.is, i) {
				d.Need, d.Means = Rebuild, "it must cover the input that has been read so far"
			}
			if i.IndexOf != "" {
				d.Is = "an index of view " + i.IndexOf
			}
			if like := c.removedLike(i); like != "" && sinkWith(&c.is, c.is.Roles.Owner(name)) == nil { // the destination may be another one
				d.Need, d.Like = Rename, like
				d.Means = fmt.Sprintf("it looks like %s, which is gone", like)
			}
			c.add(d)
		case i == nil:
			c.add(Difference{Kind: State, Name: name, Aspect: "removed", Was: schemaText(&w.Schema), States: []string{name}, Means: "its rows are kept, and nothing changes them any more"})
		default:
			c.schema(c.withoutEditedColumns(w, i))
			c.keyedRetention(w, i)
			c.openWindows(w, i)
			c.operator(w, i)
			c.retraction(name)
			c.paths(w, i)
			c.versions(w, i)
		}
	}
}

// wouldMiss reports whether a new state must be filled, because it needs all input and some has been read.
func wouldMiss(was, is *plan.Definition, s *plan.StateDefinition) bool {
	if !s.NeedsAllInput && !mustBeginComplete(was, is, s.Schema.Name) {
		return false
	}
	isStored := func(name string) bool { return was.State(name) != nil }
	return slices.ContainsFunc(s.Paths, underWayIn(was, is)) || slices.ContainsFunc(s.Joins, isStored)
}

// underWayIn returns a function that reports whether the old pipeline has had the input of a path of the new one.
func underWayIn(was, is *plan.Definition) func(plan.Path) bool {
	return func(w plan.Path) bool {
		isConstant := w.Source == plan.ConstantRows && part(is.Sources, w.Source) == nil
		return isConstant || part(was.Sources, w.Source) != nil
	}
}

// openWindows reports a state that begins or ceases to hide its open windows. An operator in SQL may begin to, because
// nobody reads the rows that it has of them.
func (c *comparison) openWindows(was, is *plan.StateDefinition) {
	name := is.Schema.Name
	if was.HidesOpen == is.HidesOpen || is.HidesOpen && c.is.Roles.IsOperator(name) {
		return
	}
	text := map[bool]string{false: "shown", true: "hidden"}
	c.add(Difference{
		Kind: State, Name: name, Aspect: "open windows", Was: text[was.HidesOpen], Is: text[is.HidesOpen], States: []string{name},
		Need: Rebuild, Means: "they are stored in another way",
	})
}

// retraction reports an aggregate that starts or stops taking retractions. Its results alone cannot be continued.
func (c *comparison) retraction(name string) {
	text := func(d *plan.Definition) string {
		if d.Companion(name, plan.RoleGroups) != nil {
			return "the current rows"
		}
		return "all rows and updates"
	}
	if was, is := text(&c.was), text(&c.is); was != is {
		c.add(Difference{
			Kind: State, Name: name, Aspect: "what it aggregates", Was: was, Is: is, States: []string{name}, Need: Rebuild,
			Means: "its results cannot be continued",
		})
	}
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

// removedLike returns the name of a removed state that has the same steps and stored form as s, or "".
func (c *comparison) removedLike(s *plan.StateDefinition) string {
	for i := range c.was.States {
		w := &c.was.States[i]
		isAlike := len(s.Paths) > 0 && slices.EqualFunc(w.Paths, s.Paths, c.looksAlike) // far cheaper than the rest
		if isAlike && c.is.State(w.Schema.Name) == nil && sameForm(&w.Schema, &s.Schema) {
			return w.Schema.Name
		}
	}
	return ""
}

// looksAlike is samePath, but also takes a new source for the removed one that it looks like.
func (c *comparison) looksAlike(was, is plan.Path) bool {
	return (was.Source == is.Source || was.Source == c.like[is.Source]) && slices.Equal(was.Steps, is.Steps)
}

func samePath(was, is plan.Path) bool {
	return was.Source == is.Source && slices.Equal(was.Steps, is.Steps)
}

func samePaths(was, is *plan.StateDefinition) bool {
	return slices.EqualFunc(was.Paths, is.Paths, samePath)
}

// isIdentical reports whether two schemas differ at most in the state's name. Most do, and need no costlier comparison.
func isIdentical(a, b *state.Schema) bool {
	sameWindow := a.Window == b.Window || a.Window != nil && b.Window != nil && *a.Window == *b.Window
	return sameWindow && a.Kind == b.Kind && slices.Equal(a.Key, b.Key) && slices.Equal(a.Values, b.Values)
}

// sameForm reports whether the bytes of one state can be read as those of the other.
func sameForm(a, b *state.Schema) bool {
	a, b = comparableSchemas(a, b)
	return formOf(a) == formOf(b) && !moved(a, b)
}

// moved reports whether a column has a different position in b than in a, so that its bytes would be read as another
// column.
func moved(a, b *state.Schema) bool {
	was := slices.Concat(a.Key, a.Values)
	for i, c := range slices.Concat(b.Key, b.Values) {
		if (i >= len(was) || was[i].Name != c.Name) && slices.ContainsFunc(was, func(w state.Column) bool { return w.Name == c.Name }) {
			return true
		}
	}
	return false
}

// Fit reports whether rows with the schema was can be converted to the schema is. order is nil if they need no
// conversion, and is otherwise the argument for aggcell.Reorder.
func Fit(was, is *state.Schema) (order []int, ok bool) {
	if sameForm(was, is) {
		return nil, true
	}
	sorted := *was
	sorted.Values = is.Values
	if was.Kind != "aggregate" || len(was.Values) != len(is.Values) || !sameForm(&sorted, is) {
		return nil, false
	}
	for _, c := range is.Values {
		i := slices.Index(was.Values, c)
		if i < 0 || isCustom(c) {
			return nil, false
		}
		order = append(order, i)
	}
	return order, true
}

// isCustom reports whether a column is a field of a user's accumulator. All of those share one cell.
func isCustom(c state.Column) bool { return c.Agg == "combine" || c.Agg == "fold" || c.Agg == "reduce" }

// comparableSchemas returns a and b without their value columns if both are opaque and at least one does not list those
// columns. Otherwise it returns them unchanged.
func comparableSchemas(a, b *state.Schema) (x, y *state.Schema) {
	if a.Kind != "opaque" || b.Kind != "opaque" || len(a.Values) > 0 && len(b.Values) > 0 {
		return a, b
	}
	was, is := *a, *b
	was.Values, is.Values = nil, nil
	return &was, &is
}

func (c *comparison) schema(was, is *plan.StateDefinition) {
	if isIdentical(&was.Schema, &is.Schema) && sameCells(was.Cells, is.Cells, nil) {
		return
	}
	name := is.Schema.Name
	a, b := comparableSchemas(&was.Schema, &is.Schema)
	d := Difference{Kind: State, Name: name, Was: schemaText(a), Is: schemaText(b), States: []string{name}}
	switch order, fits := Fit(a, b); {
	case fits && !sameCells(was.Cells, is.Cells, order):
		d.Aspect = "the type of an aggregate's argument"
		d.Need = Rebuild
		d.Was, d.Is = "", ""
		d.Means = "the stored values cannot be combined with values of the new type"
		c.add(d)
	case !sameForm(a, b):
		d.Aspect, d.Need = "what it keeps", Rebuild
		d.Means = "its stored rows do not fit that"
		c.add(d)
	case d.Was != d.Is:
		d.Aspect, d.Need = "names of columns", Accept
		d.Renamed = renamedColumns(a.Values, b.Values)
		c.add(d)
	}
	if w, i := was.Schema.Window, is.Schema.Window; w != nil && i != nil && w.Retention != i.Retention {
		c.add(Difference{
			Kind: State, Name: name, Aspect: "retention", Was: retentionText(w.Retention), Is: retentionText(i.Retention), States: []string{name},
			Means: "it counts from now on",
		})
	}
}

// keyedRetention reports sessions and count windows that begin to expire by default. Their schemas have no retention.
func (c *comparison) keyedRetention(was, is *plan.StateDefinition) {
	name := is.Schema.Name
	if is.Schema.Window == nil && was.KeepsWindows && slices.Contains(c.is.ForwardedWindows, name) {
		c.add(Difference{
			Kind: State, Name: name, Aspect: "retention", States: []string{name}, Means: "it counts from now on",
			Was: retentionText(int64(plan.UnlimitedRetention)), Is: retentionText(int64(plan.DefaultRetention)),
		})
	}
}

// renamedColumns pairs the columns that have different names at the same position.
func renamedColumns(was, is []state.Column) (all []shape.Rename) {
	for i := range min(len(was), len(is)) {
		if was[i].Name != is[i].Name {
			all = append(all, shape.Rename{Old: was[i].Name, New: is[i].Name})
		}
	}
	return all
}

// sameCells reports whether each cell keeps its kind, as far as the kinds are known. order is as Fit returns it.
func sameCells(was, is []byte, order []int) bool {
	if len(was) != len(is) || order != nil && len(order) != len(is) {
		return true
	}
	for i, kind := range is {
		if order != nil {
			i = order[i]
		}
		if was[i] != kind {
			return false
		}
	}
	return true
}

func (c *comparison) paths(was, is *plan.StateDefinition) {
	if len(was.Paths) == 0 || len(is.Paths) == 0 {
		return // one of the definitions does not record its paths
	}
	if samePaths(was, is) {
		return
	}
	d := Difference{Kind: State, Name: is.Schema.Name, Need: Accept, States: []string{is.Schema.Name}}
	if is.NeedsAllInput {
		d.Need = Rebuild
	}
	if added := addedSource(was, is); added != "" && dropsLateChanges(&c.is, is) {
		c.add(Difference{
			Kind: State, Name: d.Name, Aspect: "its windows also follow the time of " + added, Need: Rebuild, States: d.States,
			Means: "closed windows could reopen, although they lack the changes that came late",
		})
	}
	for _, source := range namesOf(was.Paths, is.Paths, func(w plan.Path) string { return w.Source }) {
		ws, is := pathsFrom(was.Paths, source), pathsFrom(is.Paths, source)
		for n := range max(len(ws), len(is)) {
			switch {
			case n >= len(ws):
				d.Aspect = "it is also fed from " + source
				d.Was, d.Is = "", stepsText(is[n].Steps)
			case n >= len(is):
				d.Aspect = "it isn't fed from " + source + " any more"
				d.Was, d.Is = stepsText(ws[n].Steps), ""
			case slices.Equal(ws[n].Steps, is[n].Steps):
				continue
			default:
				at, w, i := middle(ws[n].Steps, is[n].Steps)
				d.Aspect = fmt.Sprintf("step %d from %s", at+1, source)
				d.Was, d.Is = stepsText(w), stepsText(i)
				if beginsWithQuery(&c.was, w) && beginsWithQuery(&c.is, i) { // their digests would mean nothing to the user
					d.Aspect = "its query of " + source + " has changed"
					d.Was, d.Is = "", ""
				}
			}
			c.add(d)
		}
	}
}

// beginsWithQuery reports whether the first of some steps stands for one of a definition's queries in SQL.
func beginsWithQuery(d *plan.Definition, steps []string) bool {
	isFirst := func(q plan.QueryPlan) bool { return plan.QueryStep(q) == steps[0] }
	return len(steps) > 0 && slices.ContainsFunc(d.Queries, isFirst)
}

// addedSource returns a source that feeds only the second definition of a state, or "".
func addedSource(was, is *plan.StateDefinition) string {
	for _, w := range is.Paths {
		if len(pathsFrom(was.Paths, w.Source)) == 0 {
			return w.Source
		}
	}
	return ""
}

// dropsLateChanges reports whether a state aggregates changing rows in tumbling or sliding windows of event time. It does
// not know which rows a closed window has, so its watermark must never fall.
func dropsLateChanges(d *plan.Definition, s *plan.StateDefinition) bool {
	w := s.Schema.Window
	return w != nil && !w.ByBatch && d.Companion(s.Schema.Name, plan.RoleGroups) != nil
}

// middle removes the common prefix and the common suffix of two lists of steps. at is the length of the prefix.
func middle(a, b []string) (at int, x, y []string) {
	for len(a) > 0 && len(b) > 0 && a[0] == b[0] {
		a, b = a[1:], b[1:]
		at++
	}
	for len(a) > 0 && len(b) > 0 && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	return at, a, b
}

// FlowDifference is a stream or sink that is "added", "removed" or "changed". It needs no decision.
type FlowDifference struct {
	plan.Flow
	Aspect string
}

// CompareFlows lists the streams and sinks that differ, by name.
func CompareFlows(was, is plan.Definition) []FlowDifference {
	var all []FlowDifference
	for _, name := range namesOf(was.Flows, is.Flows, func(f plan.Flow) string { return f.Name }) {
		versions, known := was.RecordVersions[name]
		switch w, i := flow(was.Flows, name), flow(is.Flows, name); {
		case w == nil:
			all = append(all, FlowDifference{*i, "added"})
		case i == nil:
			all = append(all, FlowDifference{*w, "removed"})
		case w.Text != i.Text, known && versions != is.RecordVersions[name]:
			all = append(all, FlowDifference{*i, "changed"})
		}
	}
	return all
}

// SameResults reports whether the definition is would reproduce the batches that ran under the definition was.
// Definitions do not show which added states have a row without input, so the caller must check the plan for those.
func SameResults(was, is plan.Definition) bool {
	fresh := func(source string) bool { return part(was.Sources, source) == nil }
	for _, d := range CompareFlows(was, is) {
		if d.Aspect != "added" {
			return false
		}
		if from := d.Sources; len(from) == 0 || slices.ContainsFunc(from, func(s string) bool { return !fresh(s) }) {
			return false
		}
	}
	for _, d := range Compare(was, is) {
		switch {
		case d.Kind == Source && d.Aspect == "added", d.Kind == Table && d.Aspect == "removed":
		case d.Kind == Source && d.Aspect == "on_bad_record" && d.Was == "stop" && (d.Is == "skip" || d.Is == "fail_view"):
			// Under the policy stop, no committed batch can have had a bad record.
		case d.Kind == State && d.Aspect == "added":
			s := is.State(d.Name)
			if len(s.Paths) == 0 || slices.ContainsFunc(s.Paths, func(w plan.Path) bool { return !fresh(w.Source) }) {
				return false
			}
		default:
			return false
		}
	}
	return true
}
