package backend

import (
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/server"
)

// Catalog implements server.Cataloger.
func (b *Backend) Catalog() *server.Catalog { return b.current().catalog }

// catalogOf converts an outline, which may be nil. No list of the result is nil.
func catalogOf(o *plan.Outline) *server.Catalog {
	c := &server.Catalog{Relations: []server.Relation{}, Operators: []server.RelationOperator{}}
	if o == nil {
		return c
	}
	c.File = o.File
	for _, r := range o.Relations {
		columns := []server.RelationColumn{}
		for _, column := range r.Columns {
			columns = append(columns, server.RelationColumn(column))
		}
		c.Relations = append(c.Relations, server.Relation{
			Name: r.Name, Kind: string(r.Kind), Line: r.Line, Connector: r.Connector, Query: r.Query, Columns: columns,
			Reads: append([]string{}, r.Reads...), Stored: r.Stored, Unreadable: r.Unreadable, Remedy: r.Remedy,
		})
	}
	for _, x := range o.Internals {
		c.Operators = append(c.Operators, server.RelationOperator{
			Name: x.Name, Role: x.Role, States: append([]string{}, x.States...), Serves: append([]string{}, x.Serves...),
		})
	}
	return c
}
