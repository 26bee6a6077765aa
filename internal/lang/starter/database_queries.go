package starter

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/client/pgsource"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
)

// bind reads the file with the admitted tables and the moved views, without planning them.
func (f *databaseFile) bind() *sqlfile.File {
	if len(f.admitted) == 0 {
		return new(sqlfile.File)
	}
	return sqlfile.Read("", string(f.text(f.admitted, f.admitted, f.moved)), nil, nil)
}

// inspectQueries finds the differences from the database that only the bound queries of the moved views show. A query
// includes the views that it reads, so their readers are treated alike. It also derives their indexes.
func (f *databaseFile) inspectQueries(file *sqlfile.File) {
	defer f.leaveOutUnnamed()
	if len(f.moved) == 0 {
		return
	}
	queries := map[*declaredView]*sqlquery.Query{}
	inOtherZone := f.viewsInOtherZone(file)
	for _, v := range f.moved {
		q := file.Definitions[v.String()].Bound
		queries[v] = q
		v.beneath = q.Views
		v.obstacle = cmp.Or(f.obstacleToChildren(q), f.obstacleToWholeRows(q), f.obstacleToStyles(q), f.obstacleToEquality(q))
		if v.obstacle == "" && slices.Contains(inOtherZone, v.String()) {
			v.obstacle = "it depends on the database's time zone " + f.Schema.TimeZone + ", which is not supported; " +
				"name a zone in the file, as in SET timezone = 'Europe/Paris'"
		}
		if limitsUnorderedUnion(q.Root) {
			v.warning = "it has a LIMIT over UNION ALL without ORDER BY. PostgreSQL usually takes the rows of the first " +
				"branch, and here they can be of any; number the branches, and order by that"
		}
	}
	f.checkAccess(file)
	f.leaveOutDenied()
	f.moved = slices.DeleteFunc(f.moved, (*declaredView).isLeftOut)
	f.deriveIndexes(queries)
}

// leaveOutDenied leaves out the views that have a denial. An import keeps those that a readable view needs, and hides
// them. A file cannot hide a view, so it loses their readers too.
func (f *databaseFile) leaveOutDenied() {
	for _, v := range f.moved {
		if v.denial == "" {
			continue
		}
		isNeeded := false
		for _, reader := range f.moved {
			switch {
			case !reader.isReadable() || !slices.Contains(reader.beneath, v.String()):
			case f.isImport:
				isNeeded = true
			default:
				reader.obstacle = fmt.Sprintf("it reads the view %s, which is left out", v.Name)
			}
		}
		if !isNeeded {
			v.obstacle = v.denial
		}
	}
}

// obstacleToChildren says why a query would lack the rows of inheritance children, or returns "".
func (f *databaseFile) obstacleToChildren(q *sqlquery.Query) string {
	for _, t := range f.admitted {
		if t.Inherited && slices.Contains(q.Assumptions, sqlexpr.Assumption{Kind: sqlexpr.NoChildren, Of: t.String()}) {
			return fmt.Sprintf("it reads %s with the tables that inherit from it; declare those, and use UNION ALL", t.Name)
		}
	}
	return ""
}

// obstacleToWholeRows says why a whole row in a query would not be the database's, or returns "".
func (f *databaseFile) obstacleToWholeRows(q *sqlquery.Query) string {
	for _, t := range f.admitted {
		if !slices.Contains(q.Assumptions, sqlexpr.Assumption{Kind: sqlexpr.AllColumns, Of: t.String()}) {
			continue
		}
		if i := slices.IndexFunc(t.Columns, func(c pgsource.SchemaColumn) bool { return t.unusable[c.Name] != "" }); i >= 0 {
			return fmt.Sprintf("it reads whole rows of %s, and %s", t.Name, t.unusable[t.Columns[i].Name])
		}
	}
	return ""
}

// viewsInOtherZone names the views that depend on the time zone, if the file cannot get that of the database.
func (f *databaseFile) viewsInOtherZone(file *sqlfile.File) []string {
	_, unsupported := sqlfunc.Locale{}.WithZone(f.Schema.TimeZone)
	if unsupported == nil || f.Schema.IsUTC || slices.Contains(f.Stated, "timezone") {
		return nil
	}
	return sql.ZoneReaders(string(f.text(f.admitted, f.admitted, f.moved)), file.Locale)
}

// obstacleToStyles says why a query would write or read values as other texts than the database does, or returns "".
func (f *databaseFile) obstacleToStyles(q *sqlquery.Query) string {
	dependsOn := func(style string) bool {
		return slices.Contains(q.Assumptions, sqlexpr.Assumption{Kind: sqlexpr.DefaultStyle, Of: style})
	}
	for _, d := range f.Schema.OtherStyles(f.Stated) {
		if slices.ContainsFunc(d.Styles, dependsOn) {
			return d.Cause + "; " + d.Remedy
		}
	}
	return ""
}

// obstacleToEquality says why a query would tell texts apart that are equal in the database, or returns "".
func (f *databaseFile) obstacleToEquality(q *sqlquery.Query) string {
	for _, t := range f.admitted {
		for _, c := range t.Columns {
			if c.Nondeterministic && sql.ComparesColumn(q.Root, t.String(), c.Name) {
				return fmt.Sprintf("it compares column %s of %s, whose collation is not deterministic; compare a normalized "+
					"form, such as lower(%[1]s)", c.Name, t.Name)
			}
		}
	}
	return ""
}

// limitsUnorderedUnion reports whether a query takes the first rows of a UNION ALL without an order.
func limitsUnorderedUnion(root *algebra.Node) bool {
	type key struct{}
	return root.Contains(func(n *algebra.Node) bool {
		if n.Op == algebra.Reference {
			return algebra.Derive(n.Layer, key{}, func() bool { return limitsUnorderedUnion(n.Layer.Root) })
		}
		isLimit := n.Op == algebra.Rank && n.Limit > 0 && len(n.Keys) == 0
		return isLimit && len(n.Order) == 0 && comesFromUnion(root, n.In[0])
	})
}

// comesFromUnion reports whether PostgreSQL can pass on the rows of a node in the order of the branches of a union.
func comesFromUnion(root, n *algebra.Node) bool {
	switch n.Op {
	case algebra.Union:
		return true
	case algebra.Project, algebra.Filter, algebra.Unnest, algebra.View:
		return comesFromUnion(root, n.In[0])
	case algebra.Join:
		return comesFromUnion(root, n.In[0]) || n.Kind.Pairs() && comesFromUnion(root, n.In[1])
	case algebra.Reference:
		type key struct{}
		return algebra.Derive(n.Layer, key{}, func() bool { return comesFromUnion(n.Layer.Root, n.Layer.Root) })
	case algebra.Shared:
		return slices.ContainsFunc(root.In[1:], func(s *algebra.Node) bool { return s.Name == n.Name && comesFromUnion(root, s) })
	default:
		return false
	}
}
