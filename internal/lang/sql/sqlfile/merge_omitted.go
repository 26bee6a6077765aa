package sqlfile

import (
	"slices"

	"github.com/sqlc-dev/oliphant/ast"
)

// A sink is left out while its query cannot be bound. Its options are still read, because no change of the database can
// correct a mistake in them, and because they say which table the sink shares with others.

// writeOmittedSinks ends the text with the statements that have the options of those sinks.
func (m *Merged) writeOmittedSinks() {
	for _, s := range m.statements {
		isSink := s.subject.kind == aRelation && !s.imported && m.IsSink(s.subject.name)
		if isSink && s.node.GetInsertStmt() == nil && !slices.Contains(m.written, s) {
			m.appendText(s)
			m.omittedSinks++
		}
	}
}

// readOmittedSinks moves the statements of writeOmittedSinks to File.OmittedSinks.
func (r *reader) readOmittedSinks() {
	if r.Merged == nil {
		return
	}
	first := max(len(r.Statements)-r.Merged.omittedSinks, 0)
	for _, s := range r.Statements[first:] {
		r.OmittedSinks = append(r.OmittedSinks, &Query{
			Name: subjectOf(s.Stmt).name, At: r.skipBlank(int(s.StmtLocation)), Options: r.options(optionsOf(s.Stmt)),
		})
	}
	r.Statements = r.Statements[:first]
}

// optionsOf returns the options of a table or a sink.
func optionsOf(n *ast.Node) []*ast.Node {
	return slices.Concat(n.GetCreateStmt().GetOptions(), n.GetCreateTableAsStmt().GetInto().GetOptions())
}
