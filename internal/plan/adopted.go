package plan

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/client/receiver"
)

// Following is the part of a plan in SQL that depends on what its queries read of a database, and on that database's types.
type Following struct {
	// Retype implements Plan.WithTypes. It is nil unless a table follows its database's schema, or has a generated
	// column.
	Retype func(*Import, []receiver.Adoption, SinkKeys) (*Plan, error)
	// Views is nil unless the pipeline follows the views of a database. Retype is then set too.
	Views *FollowedViews
	// Written is the plan with the types that the file declares, if this plan is a result of Plan.WithTypes. Otherwise
	// it is nil. The types that a store has adopted are always applied to that original plan.
	Written *Plan
	// Edits says, for each of Definition.Adopted, how to bring the file up to date. It is keyed by source.
	Edits map[string][]string
	// Unstored has the declared columns that store = 'used' leaves out, by table.
	Unstored map[string][]UnstoredColumn
	// Unused names the tables that it leaves out altogether.
	Unused []string
	// OmittedSinks has the SQL and Kafka sinks that the import leaves out. They are opened only to find out which
	// other sinks share a table or a foreign key with them.
	OmittedSinks []Sink
}

// UnstoredColumn is a declared column that its table's state lacks.
type UnstoredColumn struct {
	Name  string
	Type  sqltype.Type
	Index int // among the declared columns
}

// RemedyStoreAll is the remedy for a read of what store = 'used' leaves out.
const RemedyStoreAll = "give the table the option store = 'all', or add a view that reads it"

// AsWritten returns the plan without adopted types. It identifies a version of the file.
func (p *Plan) AsWritten() *Plan { return cmp.Or(p.Following.Written, p) }

// WithTypes compiles the pipeline with some adopted types, in place of those that p has. Of several for one column, the
// last counts. The result has the settings and the sinks' keys of p, and the zero Choices.
func (p *Plan) WithTypes(adopted []receiver.Adoption) (*Plan, error) {
	return p.WithImport(p.Import(), adopted)
}

// WithImport is like WithTypes, and also replaces the plan's import with i. A plan that follows no views ignores i.
func (p *Plan) WithImport(i *Import, adopted []receiver.Adoption) (*Plan, error) {
	return p.retyped(i, adopted, p.Definition.SinkKeys)
}

// WithStored is like WithImport, but takes the import and the sinks' keys from a stored definition.
func (p *Plan) WithStored(was *Definition, adopted []receiver.Adoption) (*Plan, error) {
	return p.retyped(was.Import, adopted, was.KeptKeys)
}

func (p *Plan) retyped(i *Import, adopted []receiver.Adoption, keys SinkKeys) (*Plan, error) {
	var own []receiver.Adoption
	for _, a := range adopted {
		follows := func(s *Source) bool { return s.ID == a.Source && s.Received != nil && s.Received.Table.Follows }
		own = slices.DeleteFunc(own, func(o receiver.Adoption) bool { return o.Source == a.Source && o.Column == a.Column })
		if a.Ordinary || p.Following.Views != nil || slices.ContainsFunc(p.Sources, follows) {
			own = append(own, a)
		}
	}
	q, err := p.AsWritten().Following.Retype(i, own, keys)
	if err != nil {
		return nil, err
	}
	q.Name = p.Name
	compiled := q.RunSettings
	q.RunSettings = p.RunSettings
	if p.Following.Views != nil { // these depend on which tables, views and sinks there are
		q.Declared = compiled.Declared
		q.ViewTimeouts = compiled.ViewTimeouts
		q.Transactions = compiled.Transactions
	}
	q.Following.Written = p.AsWritten()
	return q, nil
}

// CheckAdopted fails if a column does not have the type that has been requested for it. That happens if columns share a
// declared enum, and have different ones in the database.
func (p *Plan) CheckAdopted(requested []receiver.Adoption) error {
	for _, a := range requested {
		lacks := func(c SQLColumn) bool { return c.Name == a.Column && sqltype.MustDecode(a.Type).Supersedes(c.Type) }
		if slices.ContainsFunc(p.SQLColumns[a.Source], lacks) {
			return fmt.Errorf("column %s of %s shares its declared enum with one that has other labels", a.Column, a.Source)
		}
	}
	return nil
}
