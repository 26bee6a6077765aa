package lake

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/apache/iceberg-go"
	"github.com/parquet-go/parquet-go"

	"github.com/tridentd/tridentd/internal/format/icebergrow"
	"github.com/tridentd/tridentd/internal/format/parquetrow"
)

// partition is where a file belongs.
type partition struct {
	spec   int32
	values map[int]any // by the ID of the partition field
}

// identity is equal for equal partitions, even if a column has been widened between them.
func (p partition) identity() string {
	var b strings.Builder
	fmt.Fprint(&b, p.spec)
	for _, id := range slices.Sorted(maps.Keys(p.values)) {
		if v := p.values[id]; v != nil {
			fmt.Fprintf(&b, " %d=%q", id, fmt.Sprint(v))
		}
	}
	return b.String()
}

func specOf(schema *iceberg.Schema, terms []icebergrow.Partitioning) (spec iceberg.PartitionSpec, _ error) {
	var options []iceberg.PartitionOption
	for _, term := range terms {
		transform, err := iceberg.ParseTransform(term.Transform)
		if err != nil {
			return spec, err
		}
		column, _ := findColumn(schema, term.Column)
		name, err := iceberg.GeneratePartitionFieldName(schema, iceberg.PartitionField{SourceIDs: []int{column.ID}, Transform: transform})
		if err != nil {
			return spec, err
		}
		if _, isTaken := findColumn(schema, name); isTaken && name != column.Name {
			name += "_partition"
		}
		options = append(options, iceberg.AddPartitionFieldBySourceID(column.ID, name, transform, schema, nil))
	}
	return iceberg.NewPartitionSpecOpts(options...)
}

// IsPartitionedBy reports whether the table's current partitioning consists of the given terms.
func (t *Table) IsPartitionedBy(terms []icebergrow.Partitioning) bool {
	spec := t.current.Spec()
	for i, term := range terms {
		id := t.columnID(term.Column)
		if i >= spec.NumFields() || spec.Field(i).SourceID() != id || spec.Field(i).Transform.String() != term.Transform {
			return false
		}
	}
	return len(terms) == spec.NumFields()
}

// partitioner finds the partitions of rows under the table's current partitioning.
type partitioner struct {
	spec  int32
	terms []term // without those whose column is not written, and whose value is therefore null
	key   []byte
}

// term is one field of a partitioning. It remembers its last result, because the library allocates for each call.
type term struct {
	iceberg.PartitionField
	source           *parquetrow.Field
	at               int // the number of source
	isIdentity       bool
	isSameWithinHour bool // year, month, day or hour: all timestamps of one hour have the same result

	// These are encoded by appendKey.
	input  []byte // the last value that was transformed
	result []byte // what it was transformed to
	next   []byte // a buffer for the value that is compared with input
}

func (t *Table) newPartitioner(fields []parquetrow.Field) (*partitioner, error) {
	spec := t.current.Spec()
	p := &partitioner{spec: int32(spec.ID())}
	for _, field := range spec.Fields() {
		at := slices.IndexFunc(fields, func(f parquetrow.Field) bool { return f.ID == field.SourceID() })
		_, isUnknown := field.Transform.(iceberg.UnknownTransform)
		if isUnknown || len(field.SourceIDs) != 1 || at >= 0 && !field.Transform.CanTransform(typeOf(&fields[at])) {
			return nil, t.Refusal("partition it in another way", "is partitioned by %s, which is not supported", field.Name)
		}
		if at < 0 {
			continue
		}
		_, isIdentity := field.Transform.(iceberg.IdentityTransform)
		_, isTime := field.Transform.(iceberg.TimeTransform)
		isSameWithinHour := isTime && fields[at].Type != parquetrow.TypeDate
		p.terms = append(p.terms, term{
			PartitionField: field, source: &fields[at], at: at, isIdentity: isIdentity, isSameWithinHour: isSameWithinHour,
		})
	}
	return p, nil
}

// keyOf returns bytes that identify a row's partition. They are valid until the next call.
func (p *partitioner) keyOf(row parquet.Row) ([]byte, error) {
	p.key = p.key[:0]
	for i := range p.terms {
		t := &p.terms[i]
		v := scalarAt(row, t.at)
		if t.isIdentity {
			p.key = appendKey(p.key, v)
			continue
		}
		if err := t.evaluate(v); err != nil {
			return nil, err
		}
		p.key = append(p.key, t.result...)
	}
	return p.key, nil
}

// evaluate sets t.result.
func (t *term) evaluate(v parquet.Value) error {
	const microsPerHour = int64(time.Hour / time.Microsecond)
	input := v
	if t.isSameWithinHour && !v.IsNull() && v.Int64() >= 0 {
		input = parquet.Int64Value(v.Int64() / microsPerHour)
	}
	t.next = appendKey(t.next[:0], input)
	if bytes.Equal(t.next, t.input) {
		return nil
	}
	result, err := t.apply(v)
	if err != nil {
		return err
	}
	stored := parquet.NullValue()
	if result != nil {
		b, err := result.MarshalBinary()
		if err != nil {
			return err
		}
		stored = parquet.ByteArrayValue(b)
	}
	t.result = appendKey(t.result[:0], stored)
	t.input, t.next = t.next, t.input
	return nil
}

// apply returns the term's value, or nil for a null.
func (t *term) apply(v parquet.Value) (iceberg.Literal, error) {
	if v.IsNull() {
		return nil, nil
	}
	literal, err := literalOf(v, t.source)
	if err != nil {
		return nil, err
	}
	return t.Transform.Apply(iceberg.Optional[iceberg.Literal]{Valid: true, Val: literal}).Val, nil
}

func (p *partitioner) partitionOf(row parquet.Row) (partition, error) {
	found := partition{spec: p.spec, values: map[int]any{}}
	for i := range p.terms {
		t := &p.terms[i]
		result, err := t.apply(scalarAt(row, t.at))
		if err != nil {
			return found, err
		}
		if result != nil {
			found.values[t.FieldID] = result.Any()
		}
	}
	return found, nil
}

// literalOf converts a value that is not null. The result shares no memory with it.
func literalOf(v parquet.Value, f *parquetrow.Field) (iceberg.Literal, error) {
	return iceberg.LiteralFromBytes(scalarType(f), v.AppendBytes([]byte{}))
}

// scalarAt returns the value of a column that is not a list.
func scalarAt(row parquet.Row, column int) parquet.Value {
	at := column
	for row[at].Column() != column { // earlier lists may have several values
		at++
	}
	return row[at]
}

// appendKey appends an encoding of a value, which is never a prefix of that of another value of its column. Widening
// the column does not change it.
func appendKey(dst []byte, v parquet.Value) []byte {
	if v.IsNull() {
		return append(dst, 0)
	}
	dst = append(dst, 1)
	switch v.Kind() {
	case parquet.Int32:
		return binary.BigEndian.AppendUint64(dst, uint64(v.Int32()))
	case parquet.Int64:
		return binary.BigEndian.AppendUint64(dst, uint64(v.Int64()))
	case parquet.ByteArray:
		return v.AppendBytes(binary.AppendUvarint(dst, uint64(len(v.ByteArray()))))
	default:
		return v.AppendBytes(dst)
	}
}

// appendKeys appends all values of a row.
func appendKeys(dst []byte, row parquet.Row) []byte {
	for _, v := range row {
		dst = appendKey(dst, v)
	}
	return dst
}
