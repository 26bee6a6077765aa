package setting

// Kind says what a setting's value is.
type Kind uint8

// The kinds of values.
const (
	String    Kind = iota // free text
	Name                  // the name of a source, stream, state or pipeline
	FieldName             // a new name for a field of a row
	FieldRef              // a field of a row, by its name
	Int                   // a whole number, at least min
	Bool                  // true or false
	Duration              // "500ms", "24h", "7d"
	Size                  // bytes: "64MiB"
	Share                 // a fraction above 0 and at most 1: "1%", 0.01
	Enum                  // one of enum
	Expr                  // an expression over the row's fields
	Aggregate             // a call of an aggregate function
	List                  // a list of items; a single scalar is a list of one
	Map                   // names of the user's choice, each with an item
	Object                // fields
	Data                  // any value, as data
)

// Field describes one setting. The grammar is a tree of them, and the only description of it: the parser, the
// reference page and the JSON Schema are all derived from it.
type Field struct {
	Name    string
	Kind    Kind
	Doc     string
	Default string // the default, as the reference shows it
	// NameInSQL replaces Name in the messages about a file in SQL. It may be empty.
	NameInSQL string
	// Example is shown by the reference, as YAML.
	Example string

	Required bool
	Min      int64
	Enum     []string
	Item     *Field
	Keys     Kind // the kind of a map's keys: Name, FieldName or FieldRef
	Fields   []*Field

	// Operator marks alternative settings, of which an object must have exactly one, such as a source's connector or a
	// step's operator. Of restricts a setting to the named operator. If it is empty, the setting applies to all of
	// them.
	Operator bool
	Of       string
	// Registered marks an entry of a table of package connector.
	Registered bool

	// EnumOr is the grammar of an object that may be written instead of this enum or number.
	EnumOr *Field
}

// Child returns the setting of an object that has the given name, or nil.
func (f *Field) Child(name string) *Field {
	for _, c := range f.Fields {
		if c.Name == name {
			return c
		}
	}
	return nil
}

// childNames lists what may be written in an object.
func (f *Field) childNames() []string {
	var names []string
	for _, c := range f.Fields {
		names = append(names, c.Name)
	}
	return names
}

// Operators lists the settings of an object of which exactly one must be given.
func (f *Field) Operators() []string {
	var names []string
	for _, c := range f.Fields {
		if c.Operator {
			names = append(names, c.Name)
		}
	}
	return names
}

// Member returns the grammar of what a mapping has under a key; nil if that is unknown. f may be nil.
func (f *Field) Member(key string) *Field {
	switch {
	case f == nil:
		return nil
	case f.Kind == Map:
		return f.Item
	case f.EnumOr != nil:
		return f.EnumOr.Child(key)
	}
	return f.Child(key)
}
