package starter

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/plan"
)

// Validating a file compiles it, and finding its invalid views compiles it many times. So an import validates only the
// tables and views that have changed since the last one, in a file with just what they read. Permissions are not part
// of that: inspectQueries binds all views each time.

// verdicts has the results of an import's validation, by the keys of the tables and views. A key is a digest of all
// that the result depends on. Invalid tables are not listed.
type verdicts map[string]verdict

// verdict is the result for a view. That of a table is empty.
type verdict struct {
	obstacles []string       // for each of declaredView.statements
	relation  *plan.Relation // nil if it is left out
}

func (v verdict) hasObstacle() bool {
	return slices.ContainsFunc(v.obstacles, func(obstacle string) bool { return obstacle != "" })
}

// statements returns the view's own statement, and then those of its indexes.
func (v *declaredView) statements() []*statement {
	return append([]*statement{&v.statement}, v.indexes...)
}

// admission admits the tables and then the views of one import.
type admission struct {
	file         *databaseFile
	known, found verdicts // those of the last import, and of this one
	keys         map[relname.Name]string
}

func newAdmission(f *databaseFile, known verdicts) *admission {
	return &admission{file: f, known: known, found: verdicts{}, keys: map[relname.Name]string{}}
}

// admitTables is databaseFile.admit.
func (a *admission) admitTables(candidates []*declaredTable) {
	f := a.file
	var changed []*declaredTable
	for _, t := range candidates {
		a.keys[t.Name] = sqlfile.Digest(f.digestOfTable(t), fmt.Sprint(t.unusable))
		if _, isKnown := a.known[a.keys[t.Name]]; !isKnown {
			changed = append(changed, t)
		}
	}
	f.admit(changed)
	f.admitted = slices.DeleteFunc(candidates, func(t *declaredTable) bool { return t.obstacles != nil })
	for _, t := range f.admitted {
		a.found[a.keys[t.Name]] = verdict{}
	}
}

// admitViews is databaseFile.admitViews. If any verdicts are known, the file's outline then has only the views.
func (a *admission) admitViews() {
	f := a.file
	for _, v := range f.views { // each follows those that it reads
		parts := []string{f.statements(nil, []*declaredView{v})}
		for _, name := range v.Needs.Relations() {
			parts = append(parts, a.keys[name])
		}
		a.keys[v.Name] = sqlfile.Digest(parts...)
	}
	if len(a.known) == 0 {
		f.admitViews(f.views)
	} else {
		a.admitChanged(a.recall())
	}
	for _, v := range f.views {
		found := verdict{relation: f.outline.Relation(v.String())}
		for _, s := range v.statements() {
			found.obstacles = append(found.obstacles, s.obstacle)
		}
		a.found[a.keys[v.Name]] = found
	}
}

// recall applies the known verdicts, and returns the views that have none.
func (a *admission) recall() (changed []*declaredView) {
	remaining := 0
	for _, key := range a.keys { // order: they are counted
		if _, isKnown := a.known[key]; isKnown {
			remaining++
		}
	}
	// An obstacle can be a conflict with another statement, or a limit of the whole file.
	keepsObstacles := remaining == len(a.known)
	for _, v := range a.file.views {
		known, isKnown := a.known[a.keys[v.Name]]
		if !isKnown || known.hasObstacle() && !keepsObstacles {
			changed = append(changed, v)
			continue
		}
		for i, s := range v.statements() {
			s.obstacle = known.obstacles[i]
		}
	}
	return changed
}

// admitChanged validates some views, and admits all that are not left out then.
func (a *admission) admitChanged(changed []*declaredView) {
	f := a.file
	f.leaveOutReaders()
	part := f.partFor(changed)
	part.admitViews(part.views)
	f.leaveOutReaders()
	f.moved = slices.DeleteFunc(slices.Clone(f.views), (*declaredView).isLeftOut)
	f.outline = new(plan.Outline)
	for _, v := range f.moved {
		r := part.outline.Relation(v.String())
		if r == nil {
			r = a.known[a.keys[v.Name]].relation
		}
		if r != nil {
			f.outline.Relations = append(f.outline.Relations, r)
		}
	}
}

// partFor returns a file with some views and all that they read, except for the views that are left out. None of its
// views has moved yet. It shares the declarations with f.
func (f *databaseFile) partFor(views []*declaredView) *databaseFile {
	part := &databaseFile{Database: f.Database, isImport: f.isImport, types: f.types, tables: f.tables}
	needed := map[relname.Name]bool{}
	for _, v := range views {
		needed[v.Name] = true
	}
	for _, v := range slices.Backward(f.views) {
		if !needed[v.Name] || v.isLeftOut() {
			continue
		}
		part.views = append(part.views, v)
		for _, name := range v.Needs.Relations() {
			needed[name] = true
		}
	}
	slices.Reverse(part.views)
	for i, t := range f.admitted {
		if i == 0 || needed[t.Name] { // a file needs a table
			part.admitted = append(part.admitted, t)
		}
	}
	return part
}

// digestOfTable returns the entry of plan.Import.Relations for a table. It leaves the estimates out.
func (f *databaseFile) digestOfTable(t *declaredTable) string {
	plain := *t
	plain.SchemaTable = new(*t.SchemaTable)
	plain.Rows = 0
	return sqlfile.Digest(f.statements([]*declaredTable{&plain}, nil))
}
