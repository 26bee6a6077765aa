package sqlquery

import "errors"

// These are values of parse.Error.Cause.
var (
	// ErrNoRelation means that FROM names a table or view that the catalog lacks.
	ErrNoRelation = errors.New("no such table or view")
	// ErrNotFilled means that a view needs a column which the store lacks, because its file has been edited.
	ErrNotFilled = errors.New("the view has not been filled")
)

// ColumnError is the parse.Error.Cause for a column that no table in scope has.
type ColumnError struct {
	InScope []string // the names of those tables and views
}

func (e *ColumnError) Error() string { return "no such column" }

// UnreadableError is the parse.Error.Cause for a relation in FROM that queries cannot read.
type UnreadableError struct{ Relation *Relation }

func (e UnreadableError) Error() string { return e.Relation.Name + " " + e.Relation.Unreadable }

// RelationError is the parse.Error.Cause for a name in FROM that the catalog lacks, or for a plain view that an ad hoc
// query cannot compute.
type RelationError struct {
	Name string // see relname.Name.String
	// Missing makes it an ErrNoRelation.
	Missing bool
}

func (e RelationError) Error() string { return e.Name + " cannot be read" }

// Is implements errors.Is.
func (e RelationError) Is(target error) bool { return e.Missing && target == ErrNoRelation }
