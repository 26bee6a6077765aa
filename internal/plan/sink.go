package plan

import (
	"context"
	"time"

	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/sink"
)

// Sink is a destination for the rows of a stream.
type Sink struct {
	// Name is the sink's name in the pipeline and in the ledger.
	Name string
	// Describe names the destination in one line, without addresses and secrets.
	Describe string
	// AtLeastOnce says that Open returns a sink.Repeating, which can receive a batch twice.
	AtLeastOnce bool
	// Open returns the sink for one run. It does no I/O.
	Open func(env Env) (sink.Sink, error)
	// Check checks the destination for the command doctor. It may be nil.
	Check func(ctx context.Context, env doctor.Env) []doctor.Finding
	// Transactions gives access to the transactions that the destination's servers hold for the pipeline. If they hold
	// none, it is nil or returns nil.
	Transactions func() (sink.Transactions, error)
	// Division is set if the slots of a cluster can deliver the sink's output themselves.
	Division *Division
	// BySlots says that they should. Otherwise the master delivers it.
	BySlots bool
}

// SinkWindows describes a sink that forgets the rows of closed windows, so that its destination has their only copy.
type SinkWindows struct {
	// Column has a bound of each row's window, in a form that can be read from the destination. If there is no such
	// column, all fields are zero.
	Column string
	// State names the aggregate that closes the windows.
	State string
	// IsStart says that the bound is the start. Otherwise the window closes when the watermark is Closes past the bound.
	IsStart bool
	Closes  time.Duration
}

// SinkTraits is what a pipeline shows about the destination of a sink.
type SinkTraits struct {
	// Destination is Sink.Describe without the streams that feed the sink.
	Destination string
	// Rows names the state of package upsert that holds the sink's rows by key. It is empty unless the sink upserts.
	Rows string
	// SharedRows is Rows if another sink upserts to a SQL table or a topic of the same name.
	SharedRows string
	// KeyedByRecord says that the key of that state is the topic and the key of a sink.Record, and not the table's columns.
	KeyedByRecord bool
	// TableKey is set if the records are rows of a table, as JSON objects. A row replaces the one that has the same
	// values in these fields. A record without a value deletes the row, and has those fields in its key.
	TableKey []string
	// Table is the name of its SQL table, as the pipeline spells it. It is empty for other destinations.
	Table string
	// OnServer says that the destination is known not to be local, so that a standby can reach it too.
	OnServer bool

	// Keepable lists what the sink keeps if it is older than today's defaults.
	Keepable []KeptDefault

	// ImpliedUpsert says that the sink upserts without the setting `changes`, because its stream can delete rows.
	ImpliedUpsert bool
	// ByteaKey says that its key is a bytea, and that it lacks the setting encode_key. ByteaHeaders says that one of
	// its headers is a bytea.
	ByteaKey, ByteaHeaders bool
	// OmittedKey is set if its cells of CSV leave out the record's key, because it lacks the setting fields.
	OmittedKey *OmittedKey
}

// OmittedKey has the columns of a sink's query, and those of them that it writes as cells.
type OmittedKey struct{ Columns, Cells []string }

// StoredSinks returns the sinks in SQL whose rows a state holds. Only these can be held, and corrected afterwards.
func (p *Plan) StoredSinks() (all []QuerySink) {
	if p.Definition == nil {
		return nil
	}
	for _, s := range p.Definition.Sinks {
		if s.State != "" {
			all = append(all, s)
		}
	}
	return all
}
