// Package codec decodes the records of a source into Go values, and encodes Go values for sinks.
//
// For JSON, use [StdJSON], which behaves like encoding/json and follows json tags. [JSON] is a stricter alternative
// with its own naming: it rejects missing fields and nulls, and reads more time formats. A decoding error makes the
// record a bad record, which the pipeline's policy then handles. For any other format, or to read a record's key,
// timestamp or headers, pass a function to [Func].
//
// The rest of this comment describes [JSON] and [CSV]. They never round, wrap or truncate a number, never convert text
// to a number implicitly, and never turn a null into a zero. Their result depends only on the record and the type, not
// on the machine's time zone or on earlier records.
//
// # Structs
//
// Exported fields are filled by name: the Go name in snake_case (DepDelay reads dep_delay), or the name in the tag
// `trident:"name"`. A field tagged `trident:"-"` is skipped. A field tagged `json:"-"` that has no trident tag is
// omitted by [EncodeJSON]; JSON reads it if the record has it, and leaves it zero otherwise. Other json tags are
// ignored, and the pipeline logs a warning if one disagrees. The fields of an embedded struct are promoted. Fields of
// the record that the struct lacks are ignored, but JSON still checks their syntax.
//
//	Go type                JSON                              CSV
//	string                 string                            the text
//	bool                   true, false                       true, false, 1, 0
//	int…, uint…            an integer's digits, in range     the same
//	float32, float64       a number, in range                the same, and NaN, Inf, +Inf, -Inf, Infinity, -Infinity
//	time.Time              see Times; becomes UTC            the same text
//	time.Duration          string as in Go: "1m30s"          the same text
//	[]byte                 string, base64                    the text's bytes
//	TextUnmarshaler        string, or a number's text        the text
//	Null[X]                as X, or null, or no such field   as X, or one of the null values
//	struct, slice, array,  as their fields and elements      not supported
//	map with string keys
//	any                    any value; numbers: json.Number   not supported
//
// 1.0 is not an integer. A type with UnmarshalText, such as decimal.Decimal, receives a number's exact digits. A null
// or a missing JSON field is an error for every type but Null and any, because a zero would look like a value. So is a
// struct's field that occurs twice. In CSV, the header line must have a column for every field. Pointers are rejected
// when the pipeline is built: use [Null].
//
// # Times
//
// A time.Time is read from RFC 3339 and from the unambiguous formats of SQL databases, Python, Java and spreadsheets.
// Struct tags cover other formats, also for a Null, a slice or a map of times:
//
//	Sent time.Time `trident_unit:"s"`                // a number since 1970, in s, ms, us or ns
//	Due  time.Time `trident_layout:"%d/%m/%Y %H:%M"` // the only format, in the notation of strftime
//	Seen time.Time `trident_zone:"Europe/Paris"`     // the zone of times that name none, instead of UTC
//
// # Memory
//
// With every decoder, short strings share their allocations, so keeping one keeps a few KiB alive. Call strings.Clone
// before you store one for long.
package codec

import (
	"bytes"
	"errors"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/format/schemaid"
)

// Decoder describes how records become values of T. It is immutable.
type Decoder[T any] interface {
	// Describe returns the format and the fields in one line. Decoders with equal descriptions give equal values.
	Describe() string
	// CSV reports whether a file source must be split into CSV records after a header line.
	CSV() bool
	// New returns a decoder for use by one goroutine.
	New() Decode[T]
	// Err reports why T cannot be decoded, or nil. The engine calls it when the pipeline is built.
	Err() error
}

// Decode decodes records. It is not safe for concurrent use.
type Decode[T any] interface {
	// Begin receives the column names of the following records, or nil if the source has none. It is called before the
	// first record and whenever they change. An error stops the pipeline.
	Begin(fields []string) error
	// Decode overwrites *into, which may hold an earlier value. The result must not share memory with r. An error makes
	// r a bad record, except that a *batch.Error with a code other than batch.CodeBadRecord fails the batch.
	Decode(r *batch.Record, into *T) error
}

// errNull is the error for a record whose value is null.
var errNull = errors.New("value is null")

// Null is a value of T or null. Its zero value is null.
type Null[T any] struct {
	V     T // the zero value if not Valid
	Valid bool
}

// Of returns a Null that holds v.
func Of[T any](v T) Null[T] { return Null[T]{V: v, Valid: true} }

// Or returns the value, or def for null.
func (n Null[T]) Or(def T) T {
	if n.Valid {
		return n.V
	}
	return def
}

// plain is a stateless decoder that consists of one function.
type plain[T any] struct {
	name string
	f    func(r *batch.Record, into *T) error
	err  error
}

func (p plain[T]) Describe() string                      { return p.name }
func (p plain[T]) CSV() bool                             { return false }
func (p plain[T]) New() Decode[T]                        { return p }
func (p plain[T]) Err() error                            { return p.err }
func (p plain[T]) Begin([]string) error                  { return nil }
func (p plain[T]) Decode(r *batch.Record, into *T) error { return p.f(r, into) }

// String returns the record's value unchanged. A null value is a bad record: see [NullString].
func String() Decoder[string] { return stringDecoder{} }

type stringDecoder struct{}

func (stringDecoder) Describe() string    { return "string" }
func (stringDecoder) CSV() bool           { return false }
func (stringDecoder) Err() error          { return nil }
func (stringDecoder) New() Decode[string] { return &stringDecode{} }

type stringDecode struct{ texts texts }

func (*stringDecode) Begin([]string) error { return nil }

func (d *stringDecode) Decode(r *batch.Record, into *string) error {
	if r.Value == nil {
		return errNull
	}
	*into = d.texts.of(r.Value)
	return nil
}

// NullString is like [String], but accepts a null value.
func NullString() Decoder[Null[string]] { return Nullable(String()) }

// Bytes returns a copy of the record's value: nil for a null value, and an empty slice for an empty one.
func Bytes() Decoder[[]byte] {
	return plain[[]byte]{name: "bytes", f: func(r *batch.Record, into *[]byte) error {
		*into = bytes.Clone(r.Value)
		return nil
	}}
}

// Record returns a copy of the whole record: offset, timestamp, key, value and headers.
func Record() Decoder[batch.Record] {
	return plain[batch.Record]{name: "record", f: func(r *batch.Record, into *batch.Record) error {
		*into = cloneRecord(r)
		return nil
	}}
}

// Nullable decodes a record whose value is null (a tombstone) as null, and any other with d.
func Nullable[T any](d Decoder[T]) Decoder[Null[T]] { return nullable[T]{d} }

type nullable[T any] struct{ of Decoder[T] }

func (n nullable[T]) Describe() string     { return "nullable " + n.of.Describe() }
func (n nullable[T]) CSV() bool            { return n.of.CSV() }
func (n nullable[T]) Err() error           { return n.of.Err() }
func (n nullable[T]) New() Decode[Null[T]] { return nullableDecode[T]{n.of.New()} }

type nullableDecode[T any] struct{ of Decode[T] }

// SetLookups implements schemaid.Decoder.
func (n nullableDecode[T]) SetLookups(l *schemaid.Lookups) { schemaid.Announce(n.of, l) }

func (n nullableDecode[T]) Begin(fields []string) error { return n.of.Begin(fields) }

func (n nullableDecode[T]) Decode(r *batch.Record, into *Null[T]) error {
	if r.Value == nil {
		*into = Null[T]{}
		return nil
	}
	into.Valid = true
	return n.of.Decode(r, &into.V)
}
