package sqlfile

import (
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
)

// This file applies DROP in the first pass. The second pass leaves out the statements about a dropped relation, so the
// query of a dropped view need not fit the tables as they end up.

// lifetime is what the first pass knows about a table, a view or a sink.
type lifetime struct {
	statements []*ast.Node          // those that create, index or write it
	reads      []*sqlquery.Relation // what its query reads
}

// noteStatement adds a statement to the lifetime of the relation that it is about. It is called after the first pass has
// applied the statement. That pass knows only the name of a view.
func (r *reader) noteStatement(n *ast.Node) {
	var rel *sqlquery.Relation
	switch s := n.Node.(type) {
	case *ast.Node_CreateStmt:
		rel = r.declared(r.stateName(s.CreateStmt.Relation))
	case *ast.Node_ViewStmt:
		rel = r.noteQuery(s.ViewStmt.View, s.ViewStmt.Query)
	case *ast.Node_CreateTableAsStmt:
		rel = r.noteQuery(s.CreateTableAsStmt.Into.Rel, s.CreateTableAsStmt.Query)
	case *ast.Node_IndexStmt:
		rel = r.find(s.IndexStmt.Relation)
	case *ast.Node_InsertStmt:
		rel = r.find(s.InsertStmt.Relation)
	}
	if rel != nil {
		l := r.lifetimes[rel]
		l.statements = append(l.statements, n)
		r.lifetimes[rel] = l
	}
}

// noteQuery returns the relation that a named query creates or replaces, and records what it reads.
func (r *reader) noteQuery(name *ast.RangeVar, query *ast.Node) *sqlquery.Relation {
	rel := r.declared(r.stateName(name))
	if rel == nil {
		rel = &sqlquery.Relation{Name: r.stateName(name)}
		r.catalog = append(r.catalog, rel)
	}
	r.noteCalls(rel, query)
	l := lifetime{statements: r.lifetimes[rel].statements}
	parse.Walk(query, func(n *ast.Node) bool {
		if v := n.GetRangeVar(); v != nil {
			l.reads = append(l.reads, r.find(v))
		}
		return true
	})
	r.lifetimes[rel] = l
	return rel
}

// drop removes the relations that a DROP names, or that are in the schemas that it names. It reports whether there are
// any.
func (r *reader) drop(s *ast.DropStmt) (applied bool) {
	var named []*sqlquery.Relation
	for _, n := range s.Objects {
		if s.RemoveType == ast.ObjectType_OBJECT_SCHEMA {
			named = append(named, r.relationsIn(n.GetString_().GetSval())...)
		} else if isRelation(s.RemoveType) && r.find(droppedName(n)) != nil {
			named = append(named, r.find(droppedName(n)))
		}
	}
	for _, rel := range named {
		r.remove(rel, s.Behavior == ast.DropBehavior_DROP_CASCADE)
	}
	return named != nil
}

// remove drops a relation and its partitions. With cascade, it also drops the queries that read them.
func (r *reader) remove(rel *sqlquery.Relation, cascade bool) {
	i := slices.Index(r.catalog, rel)
	if i < 0 {
		return
	}
	r.catalog = slices.Delete(r.catalog, i, i+1)
	for _, n := range r.lifetimes[rel].statements {
		r.done[n] = true
	}
	if t := r.tableOf[rel]; t != nil {
		for _, child := range t.children {
			r.remove(child.Relation, cascade)
		}
	}
	for _, other := range slices.Clone(r.catalog) {
		if cascade && slices.Contains(r.lifetimes[other].reads, rel) {
			r.remove(other, cascade)
		}
	}
}

func (r *reader) relationsIn(schema string) (all []*sqlquery.Relation) {
	for _, rel := range r.catalog {
		if n, _ := relname.Parse(rel.Name); n.Schema == schema {
			all = append(all, rel)
		}
	}
	return all
}

// droppedName returns one of the names in a DROP of relations.
func droppedName(n *ast.Node) *ast.RangeVar {
	parts := append([]string{"", ""}, parse.Names(n.GetList().GetItems())...)
	return &ast.RangeVar{Schemaname: parts[len(parts)-2], Relname: parts[len(parts)-1]}
}
