package pgsource

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/client/receiver"
)

// This file finds what keeps a table from being published without harm, or from being read correctly. It does no I/O.

// faults lists all that is wrong with the tables. needsCopy says which of them are about to be copied.
func (cat *catalog) faults(tables []receiver.Table, version int, needsCopy func(receiver.Table) bool) (all []error) {
	for i, t := range tables {
		all = append(all, checkTable(t, cat.Tables[i], cat.Publication, version, needsCopy(t)).faults...)
	}
	return all
}

// checkTable finds all that is wrong with one table. r and p may be nil.
func checkTable(t receiver.Table, r *relation, p *publication, version int, needsCopy bool) *tableCheck {
	c := &tableCheck{table: t, relation: r, version: version}
	c.check(p, needsCopy)
	return c
}

// tableCheck collects the faults of one table.
type tableCheck struct {
	table    receiver.Table
	relation *relation
	version  int
	faults   []error
	// gap is set if a fault lets changes get lost or be misread. Removing the fault does not bring those back.
	gap gap
	// onlyDiffers says that the table can be read, and that any faults are those of state.unsettled.
	onlyDiffers bool
}

func (c *tableCheck) add(code batch.Code, remedy, format string, args ...any) {
	c.faults = append(c.faults, batch.NewError(batch.Permanent, code, "table "+c.table.Source, fmt.Errorf(format, args...), remedy))
}

func (c *tableCheck) refuse(remedy, format string, args ...any) {
	c.add(batch.CodeConfiguration, remedy, format, args...)
}

// loses notes a gap that is due to a fault. The run stops for the fault, and need not stop again for the copy.
func (c *tableCheck) loses(format string, args ...any) {
	c.gap = c.gap.or(doubtful(format, args...))
}

func (c *tableCheck) check(p *publication, needsCopy bool) {
	r, name := c.relation, c.table.Name
	switch {
	case r == nil:
		c.refuse("create it, or correct the name; names are case-sensitive", "the database has no table %s", name)
		return
	case r.Kind != plainTable && r.Kind != partitionedTable:
		c.refuse("declare the tables that it is made of", "%s is not a table, and only tables can be replicated", name)
		return
	}
	if needsCopy && !r.Readable {
		c.add(batch.CodeUnauthorized, "grant it USAGE on the schema, and SELECT on "+r.Parts[0].Name, "the user may not read %s", name)
	}
	if needsCopy && r.RowSecurity {
		c.add(batch.CodeUnauthorized, "connect as a user with BYPASSRLS",
			"row-level security would hide rows of %s from the copy, but not from its changes", name)
	}
	c.checkColumns()
	c.checkGenerated()
	for _, w := range typeLosses(c.table, r) {
		c.refuse(w.remedy.String(), "%s", w.text)
		c.loses("a declared type did not match the database's for a while")
	}
	before := len(c.faults)
	for _, leaf := range r.leaves() {
		if leaf.Kind != plainTable || !leaf.Logged {
			c.loses("the changes of %s were not in the log for a while", leaf.Name)
		}
		if len(c.faults) == before { // partitions tend to share a fault
			c.checkLeaf(leaf)
		}
	}
	c.checkUnique(len(c.faults) > before)
	for _, part := range r.Parts { // a partition can have an entry of its own
		if m := p.member(part.OID); m != nil && m.Filtered {
			c.refuse(remedyWhole, "the publication has a row filter for %s, which would leave out changes", part.Name)
			c.loses("the publication had a row filter for %s", part.Name)
		}
	}
	if m := p.member(r.OID); m != nil && m.Columns != nil {
		c.checkColumnList(m)
	}
}

func (c *tableCheck) checkColumns() {
	for _, name := range c.table.Columns {
		switch column, exists := c.relation.Columns[name]; {
		case c.relation.Unusable[name] != "":
		case !exists:
			c.add(batch.CodeColumnMissing, c.missingColumnRemedy(name),
				"the database's table %s has no column %s", c.table.Name, name)
		case column.Generated != "":
			c.refuse("leave it out, or in SQL declare it with GENERATED ALWAYS AS ("+column.Generated+") STORED",
				"column %s of %s is generated, and its values are not replicated", name, c.table.Name)
		}
	}
}

func (c *tableCheck) missingColumnRemedy(name string) string {
	for _, actual := range slices.Sorted(maps.Keys(c.relation.Columns)) {
		if strings.EqualFold(actual, name) {
			return "declare it as " + relname.Quote(actual) + ": in SQL, a name without double quotes is read in lower case"
		}
	}
	return "if it was renamed or dropped, change the declaration too"
}

// identityOf returns the columns of a part's replica identity, or else whether that is the whole row.
func identityOf(p part) (columns []string, full bool) {
	for _, x := range p.Unique {
		if x.Immediate && (p.Identity == "d" && x.Primary || p.Identity == "i" && x.Identity) {
			return x.Columns, false
		}
	}
	return nil, p.Identity == "f"
}

// harm says what publishing does to a table that the application cannot update then.
func (c *tableCheck) harm() string {
	if c.relation.Published != "" {
		return "so the database REFUSES the application's UPDATE and DELETE on it while it is published"
	}
	return "so publishing it would make the application's UPDATE and DELETE on it fail"
}

func (c *tableCheck) checkLeaf(p part) {
	identity, full := identityOf(p)
	makeFull := "ALTER TABLE " + p.Name + " REPLICA IDENTITY FULL"
	deferrable := slices.ContainsFunc(p.Unique, func(x index) bool { return x.Primary && !x.Immediate })
	switch {
	case p.Kind != plainTable:
		c.refuse("detach it", "the partition %s is a foreign table, whose changes are not in the log", p.Name)
	case !p.Logged:
		c.refuse("run ALTER TABLE "+p.Name+" SET LOGGED", "%s is unlogged, so its changes are not in the log", p.Name)
	case identity == nil && !full && deferrable:
		c.refuse("run "+makeFull+", and declare the table without a key",
			"%s has no replica identity, because its primary key is deferrable, %s", p.Name, c.harm())
	case identity == nil && !full:
		c.refuse("add a primary key, or run "+makeFull, "%s has no replica identity, %s", p.Name, c.harm())
	case full && p.HasGenerated && c.version >= firstWithStrictFull:
		c.refuse("give it a primary key without generated columns, and REPLICA IDENTITY DEFAULT",
			"%s has REPLICA IDENTITY FULL and a generated column, %s", p.Name, c.harm())
	case !full && !sameSet(identity, c.table.Key):
		c.refuse(fmt.Sprintf("declare the key (%s), or run %s", strings.Join(identity, ", "), makeFull),
			"the replica identity of %s is (%s), and %s, so its old rows could not be found",
			p.Name, strings.Join(identity, ", "), declaredKey(c.table))
	}
}

func declaredKey(t receiver.Table) string {
	if len(t.Key) == 0 {
		return "the table is declared without a key"
	}
	return "the declared key is (" + strings.Join(t.Key, ", ") + ")"
}

// checkUnique checks that no two rows can have the declared key, even for a moment. With a deferrable key, a swap would
// arrive as two updates of which the first overwrites a row.
// reported says that another fault has named the cause.
func (c *tableCheck) checkUnique(reported bool) {
	if len(c.table.Key) == 0 || c.relation.guardsOf(c.table.Key) != nil {
		return
	}
	c.loses("its key had no unique constraint for a while")
	if !reported {
		c.refuse("declare a key that has such a constraint, or none, which needs REPLICA IDENTITY FULL",
			"%s, and %s has no unique constraint on it that is not deferrable", declaredKey(c.table), c.table.Name)
	}
}

const remedyWhole = "add the table to the publication without WHERE and without a list of columns"

func (c *tableCheck) checkColumnList(m *member) {
	if slices.ContainsFunc(c.relation.leaves(), func(p part) bool { return p.Identity == "f" }) {
		c.refuse(remedyWhole, "the publication lists columns of %s, which has REPLICA IDENTITY FULL, %s", c.table.Name, c.harm())
	}
	for _, name := range c.table.Columns {
		if column, exists := c.relation.Columns[name]; exists && !slices.Contains(m.Columns, column.Number) {
			c.refuse(remedyWhole, "the publication leaves out column %s of %s", name, c.table.Name)
		}
	}
}

func containsAll(set, elements []string) bool {
	return !slices.ContainsFunc(elements, func(e string) bool { return !slices.Contains(set, e) })
}

func sameSet(a, b []string) bool { return containsAll(a, b) && containsAll(b, a) }

// checkSynchronous refuses a value of synchronous_standby_names that would make the server take us for a standby.
func checkSynchronous(setting, application string) error {
	names := strings.FieldsFunc(setting, func(r rune) bool { return strings.ContainsRune(` ,()"`, r) })
	matches := func(name string) bool { return name == "*" || strings.EqualFold(name, application) }
	if !slices.ContainsFunc(names, matches) {
		return nil
	}
	return refusal(fmt.Errorf("synchronous_standby_names is '%s', so the application's commits would wait for the pipeline", setting),
		"list the real standbys by name in that setting")
}

// together returns one error for several faults, with the code and the remedy of the first. It is nil for none.
func together(faults []error) error {
	if len(faults) == 1 {
		return faults[0]
	}
	if len(faults) == 0 {
		return nil
	}
	lines := fmt.Errorf("%d things must be changed:\n%w", len(faults), errors.Join(faults...))
	return batch.NewError(batch.Permanent, batch.CodeOf(faults[0]), "postgres", lines, "")
}
