//go:build realkafka && realsql

package processtest

import (
	"fmt"
	"slices"
	"strings"
)

// editKind is a way to change a file. apply leaves the file as it is if it finds nothing to change.
type editKind struct {
	name  string
	apply func(*scenario, *sqlFile)
}

var editKinds = []editKind{
	{"add a view", (*scenario).addView},
	{"change a view", (*scenario).changeView},
	{"add or remove a column of a view", (*scenario).widenView},
	{"materialize a view, or make it plain", (*scenario).toggleView},
	{"remove a view", func(s *scenario, f *sqlFile) { s.removeOne(f, f.where((*statement).isView)) }},
	{"rebuild a view", (*scenario).rebuildView},
	{"add, change or remove an index", (*scenario).changeIndex},
	{"add a table and a view", func(s *scenario, f *sqlFile) { s.addViewOf(f, s.addTable(f)) }},
	{"add a table and a sink", func(s *scenario, f *sqlFile) { s.addSinkOf(f, s.addTable(f)) }},
	{"add or remove a column of a table", (*scenario).widenTable},
	{"remove a table", (*scenario).removeTable},
	{"add a sink", (*scenario).addSink},
	{"change a sink", (*scenario).changeSink},
	{"remove a sink", func(s *scenario, f *sqlFile) { s.removeOne(f, f.all(sinkStatement)) }},
}

// The names are few, so that those of removed statements return.
var (
	tableNames = []string{"t1", "t2", "t3", "t4"}
	viewNames  = []string{"v1", "v2", "v3", "v4", "v5"}
	sinkNames  = []string{"s1", "s2", "s3"}
)

// emptyFile returns a file with only the settings.
func (s *scenario) emptyFile() *sqlFile {
	f := &sqlFile{failViews: s.oneIn(2), follows: s.follows}
	set := func(name string, value any) { f.settings += fmt.Sprintf("SET %s = '%v';\n", name, value) }
	set("pipeline", s.data.name)
	set("connections.kafka.brokers", s.data.kafka.Addr)
	set("connections.postgres.url", s.data.url)
	set("batch.retries.max", "1s")
	f.settings += "SET migration.auto = true;\n"
	if f.follows {
		f.settings += followSettings
	}
	if f.failViews {
		set("on_bad_record", "fail_view")
	}
	switch s.mode {
	case alone:
	case withStandby:
		set(pick(s.rng, []string{"ledger.kafka.lease", "ledger.postgres.lease"}), sharedLease)
	case onCluster:
		set("ledger.kafka.lease", sharedLease)
		f.settings += "SET cluster.slots = 2;\n"
	}
	return f
}

func (s *scenario) firstFile() *sqlFile {
	f := s.emptyFile()
	s.addTable(f)
	s.addTable(f)
	s.addView(f)
	inputs := f.inputsOf("")
	s.addViewOf(f, inputs[len(inputs)-1].name) // usually a view on a view
	s.addSink(f)
	return f
}

// nextEdit returns a copy of the running file with up to three changes, and their kinds. A change that declares a
// migration is the only one, because its decision would cover the others too.
func (s *scenario) nextEdit() (kinds []string, edited *sqlFile) {
	edited = s.file
	for n := 1 + s.rng.IntN(3); len(kinds) < n && edited.migrations == s.file.migrations; {
		kind := pick(s.rng, editKinds)
		f := edited.clone()
		kind.apply(s, f)
		declares := f.migrations != edited.migrations
		if f.String() != edited.String() && (kinds == nil || !declares) {
			kinds = append(kinds, kind.name)
			edited = f
		}
	}
	return kinds, edited
}

// unusedName returns one of the names that the file does not have, or "".
func (s *scenario) unusedName(f *sqlFile, names []string) string {
	unused := slices.DeleteFunc(slices.Clone(names), f.has)
	if len(unused) == 0 {
		return ""
	}
	return pick(s.rng, unused)
}

func (s *scenario) anyInput(f *sqlFile, of string) string { return pick(s.rng, f.inputsOf(of)).name }

// setQuery gives a statement a random query that reads the named input, and perhaps another.
func (s *scenario) setQuery(f *sqlFile, st *statement, input string) {
	q := pick(s.rng, shapes)
	if keyed := f.where(func(o *statement) bool { return o.keyed }); s.sharesJoins && keyed != nil && !s.oneIn(5) {
		q = pick(s.rng, sharingShapes)
		input = keyed[len(keyed)-1].name
	}
	if f.failViews && st.kind == viewStatement && !f.isRead(st.name) && s.oneIn(6) {
		q = failingShape
	}
	a := input
	st.reads = []string{input}
	if strings.Contains(q.from, "$b") {
		a = s.anyInput(f, st.name)
		st.reads = append(st.reads, a)
	}
	column := "a.v"
	if f.where(func(o *statement) bool { return o.name == a && o.wide }) != nil && !s.oneIn(3) {
		column = "a.w"
		st.reads = append(st.reads, a+".w")
	}
	fill := strings.NewReplacer("$a", a, "$b", input, "$v", column, "$n", fmt.Sprint(s.rng.IntN(4))).Replace
	st.query = shape{fill(q.columns), fill(q.wideColumn), fill(q.from)}
}

// addTable returns the name of the new table, or "" if there is none.
func (s *scenario) addTable(f *sqlFile) string {
	name := s.unusedName(f, tableNames)
	if name != "" {
		st := s.data.declaration(name)
		st.wide = s.oneIn(3)
		st.imported = f.follows
		st.keyed = st.keyed && !f.follows // readers cannot see it
		f.statements = slices.Insert(f.statements, 0, st)
	}
	return name
}

// removeTable removes a table together with everything that reads it.
func (s *scenario) removeTable(f *sqlFile) {
	gone := []string{pick(s.rng, f.all(tableStatement)).name}
	isGone := func(name string) bool { return slices.Contains(gone, name) }
	for _, st := range f.statements {
		if slices.ContainsFunc(st.reads, isGone) {
			gone = append(gone, st.name)
		}
	}
	remove(f, gone...)
}

// widenTable adds or removes the column w, and declares the decision that this needs. A new view may read the column.
func (s *scenario) widenTable(f *sqlFile) {
	st := pick(s.rng, f.all(tableStatement))
	if f.isRead(st.name + ".w") {
		return
	}
	st.wide = !st.wide
	switch {
	case !st.wide:
		f.declare("accept = true")
	case s.data.tables[st.name] != replication:
		f.declare("rebuild = 'all'")
	case s.oneIn(2):
		s.addSinkOf(f, st.name)
	default:
		s.addViewOf(f, st.name)
	}
}

func (s *scenario) addView(f *sqlFile) { s.addViewOf(f, s.anyInput(f, "")) }

func (s *scenario) addViewOf(f *sqlFile, input string) {
	st := statement{kind: viewStatement, name: s.unusedName(f, viewNames), wide: s.oneIn(3)}
	if st.name == "" || input == "" {
		return
	}
	st.imported = f.importsView(st.name)
	if st.imported && input == declaredView {
		input = s.anyInput(f, st.name)
	}
	if f.all(viewStatement) != nil && s.oneIn(6) {
		st.kind = plainViewStatement
	} else if s.oneIn(4) {
		st.index = "k"
	}
	s.setQuery(f, &st, input)
	f.statements = append(f.statements, st)
}

func (s *scenario) changeView(f *sqlFile) {
	st := pick(s.rng, f.where((*statement).isView))
	s.setQuery(f, st, s.anyInput(f, st.name))
}

// widenView prefers a view that others read. Their queries do not change, so they keep plans that a new store would not have.
func (s *scenario) widenView(f *sqlFile) {
	views := f.where(func(st *statement) bool { return st.isView() && f.isRead(st.name) })
	if views == nil {
		views = f.all(viewStatement)
	}
	if st := pick(s.rng, views); !f.isRead(st.name + ".w") {
		st.wide = !st.wide
	}
}

func (s *scenario) toggleView(f *sqlFile) {
	switch st := pick(s.rng, f.where((*statement).isView)); {
	case st.kind == plainViewStatement:
		st.kind = viewStatement
	case len(f.all(viewStatement)) > 1:
		st.kind = plainViewStatement
	}
}

func (s *scenario) rebuildView(f *sqlFile) {
	f.declare("rebuild = '" + pick(s.rng, f.all(viewStatement)).name + "'")
}

func (s *scenario) changeIndex(f *sqlFile) {
	pick(s.rng, f.all(viewStatement)).index = pick(s.rng, []string{"", "k", "k DESC, v"})
}

func (s *scenario) addSink(f *sqlFile) { s.addSinkOf(f, s.anyInput(f, "")) }

func (s *scenario) addSinkOf(f *sqlFile, input string) {
	st := statement{kind: sinkStatement, name: s.unusedName(f, sinkNames)}
	if st.name == "" || input == "" {
		return
	}
	if s.data.destinations[st.name] == nil {
		s.data.destinations[st.name] = pick(s.rng, destinationKinds)(s.data, st.name)
	}
	st.options = s.data.destinations[st.name].options
	if s.mode == onCluster && s.oneIn(3) {
		st.options += ", delivered_by = 'slots'"
	}
	s.setSinkQuery(f, &st, input)
	f.statements = append(f.statements, st)
}

func (s *scenario) changeSink(f *sqlFile) {
	if sinks := f.all(sinkStatement); sinks != nil {
		st := pick(s.rng, sinks)
		s.setSinkQuery(f, st, s.anyInput(f, st.name))
	}
}

// setSinkQuery is setQuery for a sink. It groups the rows by id, so that this is the key whatever the inputs become.
func (s *scenario) setSinkQuery(f *sqlFile, st *statement, input string) {
	s.setQuery(f, st, input)
	st.query = shape{columns: "id, min(k) AS k, max(v) AS v", from: "(" + st.selectText() + ") q GROUP BY id"}
	if f.failViews && s.oneIn(2) {
		st.query.columns = "id, min(k) AS k, 12 / (max(v) - 2) AS v"
	}
}

// removeOne removes one of the candidates that nothing reads.
func (s *scenario) removeOne(f *sqlFile, candidates []*statement) {
	candidates = slices.DeleteFunc(candidates, func(st *statement) bool { return f.isRead(st.name) })
	if len(candidates) > 0 {
		remove(f, pick(s.rng, candidates).name)
	}
}

// remove removes statements, unless no materialized view would remain.
func remove(f *sqlFile, names ...string) {
	rest := f.clone()
	rest.statements = slices.DeleteFunc(rest.statements, func(st statement) bool { return slices.Contains(names, st.name) })
	if rest.all(viewStatement) != nil {
		*f = *rest
	}
}
