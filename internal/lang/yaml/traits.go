package yaml

import (
	"github.com/tridentd/tridentd/connect/schema"
	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/sink/filesink"
	"github.com/tridentd/tridentd/sink/sqlsink"
)

// rowForm is the form in which a sink takes rows.
type rowForm uint8

// The forms of rows.
const (
	asValues  rowForm = iota // each row is encoded as the setting encode says
	asRecords                // the same, and settings compute a record's topic, timestamp and headers
	asColumns                // the setting columns selects what is written
	asFiles                  // encode is the format of whole files
)

// connectorTraits is what a declaration needs to know about a built-in connector before its constructor runs. Most
// connectors have the zero value.
type connectorTraits struct {
	// csv says that the source supplies the header line that decoding CSV needs.
	csv bool
	// decode, if set, returns the source's default for the setting decode.
	decode func(settings connector.Value) string
	// rows is the form in which the sink takes rows.
	rows rowForm
	// bytes says that the sink's columns can hold binary data.
	bytes bool
}

// builtinTraits is keyed by the connector's name. Only init functions write to it.
var builtinTraits = map[string]connectorTraits{}

// traitsOf returns the traits of the connector with the given name.
func traitsOf(name string) connectorTraits { return builtinTraits[name] }

// sinkOutput is what a built-in sink needs to know beyond its own settings.
type sinkOutput struct {
	keyless   bool               // no record has a key
	routed    bool               // each record names its topic
	deletes   bool               // the setting delete_if selects rows that delete their key
	upsert    bool               // the sink has changes: upsert
	documents []sqlsink.Document // the columns of a table that store jsonb
	subject   *schema.Subject    // has the schema ID that records begin with; nil for none
	format    *filesink.Format   // of files; its columns are known only when the whole pipeline has been checked
}

// outputSetter is a built-in sink that depends on its sinkOutput.
type outputSetter interface {
	// SetOutput is called once, after the sink has been constructed.
	SetOutput(o sinkOutput)
}
