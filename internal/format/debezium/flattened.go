package debezium

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// flatReader reads the events that ExtractNewRecordState has flattened. They are rows with added fields.
type flatReader struct {
	Reader        // reads the keys
	rows   Reader // reads the fields that columns lists
	mem    *vec.Arena

	columns     []Column // the wanted ones, then the added fields
	deleted, op int      // the indices of __deleted and __op in columns
	documentID  int      // the index of _id in columns
	source      [len(SourceFields)][]int
}

func newFlatReader(wanted []Column, newReader NewReader, mem *vec.Arena) *flatReader {
	f := &flatReader{Reader: newReader(wanted, mem), mem: mem, columns: slices.Clone(wanted)}
	f.deleted = f.add("__deleted")
	f.op = f.add("__op")
	f.documentID = f.add("_id")
	for i, name := range SourceFields {
		f.source[i] = []int{f.add("__source_" + name)}
		if i != srcTime { // __ts_ms is the connector's clock
			f.source[i] = append(f.source[i], f.add("__"+name))
		}
	}
	f.rows = newReader(f.columns, mem)
	return f
}

func (f *flatReader) add(name string) int {
	if i := slices.Index(Names(f.columns), name); i >= 0 {
		return i
	}
	f.columns = append(f.columns, Column{Name: name, Kind: vec.Any})
	return len(f.columns) - 1
}

// ReadEvent implements Reader. Without __op, a row that is not deleted counts as an update.
func (f *flatReader) ReadEvent(r *batch.Record, p *Parts) error {
	row := f.mem.Values(len(f.columns))
	clear(row)
	flat := Parts{Before: row}
	if err := f.rows.ReadKey(r, &flat); err != nil {
		return err
	}
	p.Null = flat.Null
	p.Types = flat.Types
	p.Op = row[f.op]
	p.Omitted, p.FlatDocument = flat.Omitted, !flat.lacks(f.documentID)
	for i, columns := range f.source {
		for _, column := range columns {
			if !row[column].IsNull() {
				p.Source[i] = row[column]
			}
		}
	}
	// An incomplete position could make new changes look like repeated ones.
	if p.Op.IsNull() || p.Source[srcTime].IsNull() || p.Source[srcLSN].IsNull() != p.Source[srcSequence].IsNull() {
		clear(p.Source[srcTime:srcDB])
	}
	switch deleted := string(value.AppendText(nil, row[f.deleted])); {
	case deleted == "true":
		p.Op = value.StringOf("d")
	case deleted != "false" && !row[f.deleted].IsNull():
		return fmt.Errorf("__deleted is %.20q, not true or false", deleted)
	case p.Op.IsNull():
		p.Op = value.StringOf("u")
	}
	if p.operation().Sets() {
		copy(p.After, row)
	} else {
		copy(p.Before, row)
	}
	return nil
}
