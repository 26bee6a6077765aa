// Package sinkport lets the runtime use abilities of the built-in sinks that are not part of their public API.
package sinkport

import (
	"context"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/unexported"
	"github.com/tridentd/tridentd/sink"
)

// Port is embedded in a built-in sink. It has no exported members, so it adds nothing to the sink's API.
type Port struct {
	owner     sink.Sink
	abilities any
}

// New returns the port of a sink. abilities implements some of this package's interfaces.
func New(owner sink.Sink, abilities any) Port { return Port{owner, abilities} }

// ForSender returns the port that a built-in sink.Sender embeds. As finds it through the sink.Repeating.
func ForSender(abilities any) Port { return Port{abilities: abilities} }

type ported interface{ sinkPort() Port }

func (p Port) sinkPort() Port { return p }

// As returns an ability of a sink. An application's wrapper around a built-in sink has none, so it is never bypassed.
func As[T any](s sink.Sink) (ability T, ok bool) {
	embeds, ok := s.(ported)
	owner := s
	if _, repeats := s.(*sink.Repeating); repeats {
		embeds, ok = unexported.Of[ported](s)
		owner = nil
	}
	if !ok || embeds.sinkPort().owner != owner {
		return ability, false
	}
	ability, ok = embeds.sinkPort().abilities.(T)
	return ability, ok
}

// Form says how a sink writes its rows. The store keeps it as JSON.
type Form struct {
	// Types has the types of the values that are written to a table, by column.
	Types map[string]Type `json:"types,omitempty"`
	// Key lists the columns that identify a row of a table.
	Key []string `json:"key,omitempty"`
	// MinimalKey has the fewest columns that identify a row, if the sink's key is derived and has others too.
	MinimalKey []string `json:"-"`
	// Zone is the pipeline's time zone, if the destination may need times converted to another type.
	Zone string `json:"zone,omitempty"`
	// HasLocalKey says that the keys of the records have local times, which are written without a Z.
	HasLocalKey bool `json:"local_key,omitempty"`
	// SQLTypes is the effective setting sql_types of a sink that writes Parquet.
	SQLTypes bool `json:"sql_types,omitempty"`
	// Parquet has the settings that decide the type of a column in Parquet, such as time_unit, by name. It lacks those
	// that affect no column.
	Parquet map[string]string `json:"parquet,omitempty"`
	// ParquetColumns has the type of each column in Parquet, by name. Definitions of d9b0645f3 and earlier lack it.
	ParquetColumns map[string]string `json:"parquet_columns,omitempty"`
	// Dir is the directory of a sink that writes files, without the options of a bucket's URL. Definitions of d9b0645f3 and
	// earlier have it only for Parquet.
	Dir string `json:"dir,omitempty"`
	// Outdated is set only in the definitions of earlier releases, and only package upgrade reads it.
	Outdated bool `json:"outdated,omitempty"`
}

// Formed is a sink that needs its Form.
type Formed interface {
	// SetForm is called before any other method.
	SetForm(form Form)
}

// Rekeyer is a sink that derives the key in its destination from the columns of a record.
type Rekeyer interface {
	// Rekey says that the destination has its rows under the keys of another form. The first output after the migration
	// with the given txid has a record for each of them. With that output, the sink deletes the former keys.
	Rekey(former Form, migration batch.Txid)
}

// Type is the type of the values that a pipeline writes to a column.
type Type struct {
	// Kind and Postgres are as in sqldb.FieldType.
	Kind     string `json:"kind"`
	Postgres string `json:"postgres,omitempty"`
	// Scaled says that the values are numerics with Scale digits after the point, even if Postgres has no limit.
	Scaled bool `json:"scaled,omitempty"`
	Scale  int  `json:"scale,omitempty"`
}

// Column is a column that an edit of the pipeline adds to a sink, or whose type the edit changes.
type Column struct {
	Name    string
	Type    Type
	Retyped bool // the sink has written another type to the same column
}

// Typed is a sink whose destination has columns with types.
type Typed interface {
	// CheckTypes fails if a column of the destination does not suit its values. It needs no claim.
	CheckTypes(ctx context.Context, columns []Column) error
}

// Zoned is a sink whose destination decides which values are converted in the pipeline's time zone.
type Zoned interface {
	// ZonedColumns names the columns whose values in the destination depend on Form.Zone. It needs no claim.
	ZonedColumns(ctx context.Context) ([]string, error)
}

// Readable is a sink that can look at the rows of its destination.
type Readable interface {
	// IsEmpty reports whether the destination of a claimed sink is known to have no rows.
	IsEmpty(ctx context.Context) (bool, error)
}

// Replacer is a sink that upserts, and can replace all rows of its destination.
type Replacer interface {
	// Replace is sink.Table.Refill for records as the sink gets them in a batch. It is atomic.
	Replace(ctx context.Context, r Refill) error
	// ExtraKeys passes the key of each row that Replace would delete to found, as text for the user. It changes no rows.
	ExtraKeys(ctx context.Context, r Refill, found func(key string)) error
}

// Refill is a sink.Refill for a Replacer.
type Refill struct {
	sink.Refill
	// Bound names the column to which Keep refers. In a hash, it must be part of the key.
	Bound string
}

// Overwriter is a sink.Table that accepts its last batch again, with other values for the same keys.
type Overwriter interface {
	// OverwritesLastBatch only marks the ability.
	OverwritesLastBatch()
}

// Log is a sink that appends keyed records, and can read them back.
type Log interface {
	// LastKeys returns the keys that the last output of a claimed sink has written to its default topic or to one of
	// topics. It may add keys of earlier outputs. If it returns none, the destination no longer shows that output.
	// A key maps to false if another writer has written it since.
	LastKeys(ctx context.Context, topics []string) (map[LogKey]bool, error)
	// KeyOf returns the key under which a record is written.
	KeyOf(r *sink.Record) LogKey
}

// LogKey identifies a row in a Log.
type LogKey struct {
	Topic string
	Key   string // as the log has it, including Producer.KeyPrefix
}

// tombstoneOffset marks the results of LogKey.Tombstone. No input has this offset.
const tombstoneOffset = -1 << 63

// Tombstone returns the record that deletes the key.
func (k LogKey) Tombstone() sink.Record {
	return sink.Record{Topic: k.Topic, Key: []byte(k.Key), Timestamp: sink.NoTimestamp, Offset: tombstoneOffset}
}

// HasLogKey reports whether a record comes from LogKey.Tombstone, so that its key must not get another prefix.
func HasLogKey(r *sink.Record) bool { return r.Offset == tombstoneOffset }
