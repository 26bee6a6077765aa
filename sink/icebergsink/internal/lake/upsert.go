package lake

import (
	"bytes"
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/apache/iceberg-go"
	"github.com/parquet-go/parquet-go"

	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
	"github.com/tridentd/tridentd/internal/format/parquetrow"
	"github.com/tridentd/tridentd/sink"
)

// Records yields rows and deletions, as a sink.Table gets them. A key may occur several times, and the last one counts.
type Records = iter.Seq2[*sink.Record, error]

// Upsert writes records, and makes the change delete the table's rows with their keys.
func (c *Change) Upsert(b *Binding, records Records) error {
	return c.upsert(b, records, func(context.Context, *doomedRows) error { return nil })
}

// Kept selects the rows whose Column has a time before a bound. The zero value selects none.
type Kept struct {
	Column string
	Before time.Time
}

// Replace is Upsert, but also deletes all other rows that are not kept.
func (c *Change) Replace(b *Binding, records Records, kept Kept) error {
	return c.upsert(b, records, func(ctx context.Context, doomed *doomedRows) error {
		return c.table.eachRowExcept(ctx, b, kept, func(f *dataFile, position int64, _ parquet.Row) error {
			doomed.add(f.number, uint64(position))
			return nil
		})
	})
}

func (c *Change) upsert(b *Binding, records Records, findOthers func(context.Context, *doomedRows) error) error {
	written := c.space.NewWriter()
	rows := func(yield func([]byte, error) bool) {
		for e, err := range c.lastOfEachKey(b, records) {
			if err == nil {
				written.Add(0, spill.Entry{Key: e.Key})
			}
			if (err != nil || len(e.Value) > 0) && !yield(e.Value, err) {
				return
			}
		}
	}
	if err := c.Append(b, rows); err != nil {
		return err
	}
	keys := written.Flush()
	c.remove = func(ctx context.Context, r *attempt) error {
		if err := c.table.refreshIndex(ctx, b.Key); err != nil {
			return err
		}
		doomed := &doomedRows{sorter: c.space.NewSorter()}
		if err := c.table.index.find(keys, doomed); err != nil {
			return err
		}
		if err := findOthers(ctx, doomed); err != nil {
			return err
		}
		return r.deleteRows(ctx, doomed)
	}
	return c.space.Err()
}

// lastOfEachKey yields the encoded keys in order. Each has the value of its last record, which is empty for a deletion.
func (c *Change) lastOfEachKey(b *Binding, records Records) iter.Seq2[spill.Entry, error] {
	return func(yield func(spill.Entry, error) bool) {
		sorted, err := c.sortByKey(b, records)
		if err != nil {
			yield(spill.Entry{}, err)
			return
		}
		for more := sorted.Next(); more; {
			last := sorted.Entry
			more = sorted.Next()
			if (!more || !bytes.Equal(sorted.Key, last.Key)) && !yield(last, nil) {
				return
			}
		}
		if err := cmp.Or(sorted.Err(), c.space.Err()); err != nil {
			yield(spill.Entry{}, err)
		}
	}
}

func (c *Change) sortByKey(b *Binding, records Records) (*spill.Cursor, error) {
	sorter := c.space.NewSorter()
	doc := parquetrow.NewDocument(b.Key)
	var key []byte
	for r, err := range records {
		if err != nil {
			return nil, err
		}
		object := r.Value
		if object == nil {
			object = r.Key
		}
		row, err := doc.Row(object)
		if err != nil && r.Value == nil && hasAllFields(doc, object) {
			continue // the key does not fit its columns, so no row has it
		}
		if err != nil {
			return nil, c.table.badRow(err)
		}
		key = appendKeys(key[:0], row)
		sorter.Add(0, spill.Entry{Key: key, Value: r.Value})
	}
	return sorter.Drain(), nil
}

func hasAllFields(doc *parquetrow.Document, object []byte) bool {
	return doc.Read(object) == nil && !slices.ContainsFunc(doc.Fields, func(f jsonscan.Field) bool { return f.Kind == jsonscan.Missing })
}

// eachRowExcept calls take with the key of each of the table's rows that is not kept.
func (t *Table) eachRowExcept(ctx context.Context, b *Binding, kept Kept, take func(*dataFile, int64, parquet.Row) error) error {
	fields := b.Key
	if kept.Column != "" {
		at := slices.IndexFunc(b.Fields, func(f parquetrow.Field) bool { return f.Name == kept.Column })
		if at < 0 || b.Fields[at].Type != parquetrow.TypeTimestampMicros && b.Fields[at].Type != parquetrow.TypeLocalTimestamp {
			return t.Refusal("keep its other rows", "has no timestamp %s that shows which rows belong to closed windows", kept.Column)
		}
		fields = append(slices.Clone(fields), b.Fields[at])
	}
	for _, f := range t.sortedFiles() {
		deleted, err := t.deletedPositions(ctx, f, f.deletes)
		if err != nil {
			return err
		}
		err = t.readData(ctx, f, fields, someColumns, func(position int64, row parquet.Row) error {
			bound := row[len(row)-1]
			isKept := kept.Column != "" && !bound.IsNull() && bound.Int64() < kept.Before.UnixMicro()
			if isKept || deleted.Contains(uint64(position)) {
				return nil
			}
			return take(f, position, row[:len(b.Key)])
		})
		if err != nil {
			return t.explained(err)
		}
	}
	return nil
}

// ExtraKeys calls found with the key of each row that Replace would delete without writing it again.
func (c *Change) ExtraKeys(ctx context.Context, b *Binding, records Records, kept Kept, found func(key string)) error {
	if _, err := c.table.CountRows(ctx); err != nil {
		return err
	}
	sorter := c.space.NewSorter()
	err := c.table.eachRowExcept(ctx, b, kept, func(_ *dataFile, _ int64, key parquet.Row) error {
		text, err := keyText(key, b.Key)
		sorter.Add(0, spill.Entry{Key: appendKeys(nil, key), Value: []byte(text)})
		return err
	})
	if err != nil {
		return err
	}
	stored := sorter.Drain()
	more := stored.Next()
	for e, err := range c.lastOfEachKey(b, records) {
		if err != nil {
			return err
		}
		for ; more && bytes.Compare(stored.Key, e.Key) <= 0; more = stored.Next() {
			if !bytes.Equal(stored.Key, e.Key) {
				found(string(stored.Value))
			}
		}
	}
	for ; more; more = stored.Next() {
		found(string(stored.Value))
	}
	return cmp.Or(stored.Err(), c.space.Err())
}

func keyText(key parquet.Row, fields []parquetrow.Field) (string, error) {
	texts := make([]string, len(key))
	for i, v := range key {
		texts[i] = "null"
		if v.IsNull() {
			continue
		}
		literal, err := literalOf(v, &fields[i])
		if err != nil {
			return "", err
		}
		texts[i] = iceberg.IdentityTransform{}.ToHumanStrType(literal.Type(), literal.Any())
	}
	return strings.Join(texts, ", "), nil
}
