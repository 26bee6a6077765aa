package connectors

import (
	"github.com/tridentd/tridentd/connect/schema"
	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/internal/format/icebergrow"
	"github.com/tridentd/tridentd/sink/filesink"
	"github.com/tridentd/tridentd/sink/sqlsink"
)

// rowForm is the form in which a sink takes rows.
type rowForm uint8

// The forms of rows.
const (
	AsValues  rowForm = iota // each row is encoded as the setting encode says
	AsRecords                // the same, and settings compute a record's topic, timestamp and headers
	AsColumns                // the setting columns selects what is written
	AsFiles                  // encode is the format of whole files
)

// Traits is what a declaration needs to know about a built-in connector before its constructor runs. Most
// connectors have the zero value.
type Traits struct {
	// CSV says that the source supplies the header line that decoding CSV needs.
	CSV bool
	// Decode, if set, returns the source's default for the setting decode.
	Decode func(settings connector.Value) string
	// Replicates says that the source delivers the changes of a database's table, in a format of its own.
	Replicates bool
	// Rows is the form in which the sink takes rows.
	Rows rowForm
	// Bytes says that the sink's columns can hold binary data.
	Bytes bool
}

// builtinTraits is keyed by the connector's name. Only init functions write to it.
var builtinTraits = map[string]Traits{}

// TraitsOf returns the traits of the connector with the given name.
func TraitsOf(name string) Traits { return builtinTraits[name] }

// Output is what a built-in sink needs to know beyond its own settings.
type Output struct {
	Keyless   bool               // no record has a key
	Routed    bool               // each record names its topic
	Deletes   bool               // the setting delete_if selects rows that delete their key
	Upsert    bool               // the sink has changes: upsert
	Documents []sqlsink.Document // the columns of a table that store jsonb
	JSONB     []string           // the columns of that type in SQL
	Subject   *schema.Subject    // has the schema ID that records begin with; nil for none
	Format    *filesink.Format   // the file format; its columns are known only once the pipeline is checked

	// KeyFormat identifies the schema of keys; empty for text.
	KeyFormat string
	// KeySubject is like Subject, for the keys of records.
	KeySubject *schema.Subject
	// Types has the types of a table's columns. It is filled only when the whole pipeline has been checked.
	Types map[string]sqlsink.FieldType
	// Layout describes the rows of an Iceberg table. Its columns are set once the whole pipeline has been checked.
	Layout *icebergrow.Layout
}

// OutputSetter is a built-in sink that depends on its Output.
type OutputSetter interface {
	// SetOutput is called once, after the sink has been constructed.
	SetOutput(o Output)
}
