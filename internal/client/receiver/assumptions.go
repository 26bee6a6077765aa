package receiver

import "github.com/tridentd/tridentd/internal/base/sqltype"

// Assumptions are what the queries of a pipeline assume of a table and its database, besides the declared columns. Only
// SQL sets them.
type Assumptions struct {
	// ReadWhole has the queries that read whole rows, as in to_jsonb(t).
	ReadWhole Readers
	// ReadWithChildren has the queries that read the table without ONLY.
	ReadWithChildren Readers
	// Composites has the declared composite types, by column. It has nil for any other type.
	Composites map[string]*Composite
	Locale     *Locale
}

// Readers are some queries.
type Readers struct {
	Queries    []string // such as "view best"
	Maintained bool     // one of them is a materialized view or a sink
}

// Composite is the declaration of a composite type.
type Composite struct {
	Name       string
	Fields     []Field
	FieldsRead bool // a materialized view or a sink takes values of the type apart
}

// Field is a field of a composite type.
type Field struct {
	Name      string
	Type      sqltype.Type
	Composite *Composite // of its type or its elements, or nil
}

// Locale describes the time zone and the case rules of a file.
type Locale struct {
	// These are false where the file relies on the default.
	SetsZone, SetsCtype bool
	// UnicodeCase says that letters beyond ASCII have a case.
	UnicodeCase bool
	// These describe the queries that read the table and depend on the setting. Their first call is costly.
	ZoneReaders, CaseReaders func() []string
}
