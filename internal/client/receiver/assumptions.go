package receiver

import "github.com/tridentd/tridentd/internal/base/sqltype"

// Assumptions are what the queries of a pipeline assume of a table and its database, besides the declared columns. Only
// SQL sets them.
type Assumptions struct {
	// Complete says that a false assumption is always a fault. It is true unless the file leaves something out on purpose.
	Complete bool
	// ReadWhole has the queries that read whole rows, as in to_jsonb(t). Each is a label such as "view best".
	ReadWhole []string
	// ReadInOrder has the queries of ReadWhole that also depend on Order, which lists the declared columns.
	ReadInOrder, Order []string
	// ReadByPosition has the queries that find columns by their positions in Order.
	ReadByPosition []string
	// ReadColumns has the columns that any query reads.
	ReadColumns []string
	// ReadWithChildren has the queries that read the table without ONLY.
	ReadWithChildren []string
	// Composites has the declared composite types, by column. It has nil for any other type.
	Composites map[string]*Composite
	Locale     *Locale
	// Namesakes is the same for all tables of a file.
	Namesakes []Namesake
}

// Composite is the declaration of a composite type.
type Composite struct {
	Name       string
	Fields     []Field
	FieldsRead bool // views or sinks read the column, and take values of the type apart
}

// Field is a field of a composite type.
type Field struct {
	Name      string
	Type      sqltype.Type
	Composite *Composite // the composite type of the field or of its elements, or nil
}

// Locale describes the time zone and the case rules of a file.
type Locale struct {
	// These are false where the file relies on the default.
	SetsZone, SetsCtype bool
	// UnicodeCase says that letters beyond ASCII have a case.
	UnicodeCase bool
	// LibcCase says that the file has chosen the case rules of the C library, whatever its collation is.
	LibcCase bool
	// These describe the queries that read the table and depend on the setting. Their first call is costly.
	ZoneReaders, CaseReaders func() []string
	// Approximate describes the queries that use a case rule of ICU which the pipeline does not have exactly.
	Approximate []string
	// CaseUsers describes the queries that use the case rules of any collation.
	CaseUsers []string
	// StyleReaders describes the queries that depend on one of Difference.Styles.
	StyleReaders func(style string) []string
	// SetsStyle reports whether the file has a setting such as datestyle.
	SetsStyle func(setting string) bool
}
