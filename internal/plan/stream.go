package plan

import (
	"reflect"
	"strings"

	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/state"
)

// Stream is a stream whose current rows can be computed from the state of an operator. A reader computes them on
// request, so they are not stored. It is not part of Plan.Text.
type Stream struct {
	// Schema has the kind "rows". Its key is those leading columns of the operator's key that the rows have, so several
	// rows can share a key.
	Schema state.Schema
	// Unreadable, if it is not nil, says why the rows cannot be computed. Only the name of the schema is set then.
	Unreadable error
	// Parts has one element for each input of a merged stream.
	Parts []StreamPart
	// Tables names the static tables that its steps look up.
	Tables []string
	// Rows converts what a task has left in TaskContext.Persist[0] to encoded rows with Schema.Values. emit may keep
	// them.
	Rows func(left any, emit func(values []byte) error) error
	// GoType is set for a stream of the Go API. Its tasks leave slices of that type.
	GoType reflect.Type
}

// StreamPart is one operator that the rows of a Stream come from.
type StreamPart struct {
	Exchange *Exchange
	// NewTask returns a task that takes the current results of the exchange, and leaves the stream's rows in
	// TaskContext.Persist[0]. It needs no TaskContext.Out.
	NewTask func() StageTask
}

// Index keeps the rows of a view in the order of some of its columns. Package view describes its state.
type Index struct {
	Name    string
	State   string
	Columns []IndexColumn
	// NewEncoder returns an encoder for a store with the given number of shards.
	NewEncoder func(shards int) IndexEncoder
}

// ColumnsText lists the columns as CREATE INDEX does, but does not quote their names.
func (x *Index) ColumnsText() string {
	var all []string
	for _, c := range x.Columns {
		text := c.Name
		if c.Collation != "" {
			text += ` COLLATE "` + c.Collation + `"`
		}
		if c.Descending {
			text += " DESC"
		}
		switch {
		case c.NullsFirst && !c.Descending:
			text += " NULLS FIRST"
		case !c.NullsFirst && c.Descending:
			text += " NULLS LAST"
		}
		all = append(all, text)
	}
	return strings.Join(all, ", ")
}

// IndexEncoder returns the stored row of an index for a stored row of its view. It is valid until the next call.
type IndexEncoder func(rowKey, rowValue []byte) (key, value []byte, err error)

// IndexColumn is a column of an Index.
type IndexColumn struct {
	Name                   string
	Descending, NullsFirst bool
	// Collation is the one that the index names, if any. Order is the linguistic collation whose sort keys it stores,
	// which can also be that of the column or the pipeline. It is empty for any other order.
	Collation, Order string
}

// Declarations are the plain views, types and functions of a pipeline in SQL, which ad hoc queries can name. Package
// sqlquery implements it. Only the programs that have SQL link that package.
type Declarations interface {
	// Definition returns the text of a view's query.
	Definition(name, query string) string
}

// SQLColumn is a column of a state, as a pipeline in SQL declares it.
type SQLColumn struct {
	Name       string
	Type       sqltype.Type
	PrimaryKey bool
	NotNull    bool   // of a view: its query cannot give null
	KeepsScale bool   // of a view: its rows hold the scale of each value, unless it is outdated
	Collation  string // empty for that of the pipeline
}
