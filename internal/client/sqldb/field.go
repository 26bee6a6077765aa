package sqldb

// FieldType is the type of the values that a pipeline writes to a column.
type FieldType struct {
	// Kind is the kind of the encoded values, as in state.Column.
	Kind string
	// Postgres is the type that a pipeline in SQL has for them, as CREATE TABLE spells it. It is empty for other
	// pipelines.
	Postgres string
	// Named is the name of that type, or of its elements, if it is one that a database may not have, such as an enum.
	Named string
}
