package filesink

import (
	"io"

	"github.com/tridentd/tridentd/internal/format/parquetrow"
	"github.com/tridentd/tridentd/sink"
)

// rowGroupBytes limits a row group by the size of its rows' JSON. The writer buffers a whole group, and readers often
// load one at a time.
const rowGroupBytes = 64 << 20

type parquetRows struct {
	w   *parquetrow.Writer
	doc *parquetrow.Document
	// size is the number of bytes of JSON that have been added since a row group last reached groupBytes.
	size, groupBytes int64
}

func newParquetRows(w io.Writer, f *Format) (*parquetRows, error) {
	fields := parquetrow.FieldsOf(f.Columns)
	p := &parquetRows{w: parquetrow.NewWriter(w, fields, f.Compression), doc: parquetrow.NewDocument(fields), groupBytes: rowGroupBytes}
	if f.room > 0 {
		p.groupBytes = min(p.groupBytes, f.room/2) // the other half is for the rows of byFolder
	}
	return p, nil
}

func (p *parquetRows) add(r *sink.Record) error {
	row, err := p.doc.Row(r.Value)
	if err != nil {
		return badRow(err, "")
	}
	if err := p.w.Write(row); err != nil {
		return err
	}
	p.size += int64(len(r.Value))
	if p.size < p.groupBytes {
		return nil
	}
	p.size = 0
	return p.w.EndRowGroup()
}

func (p *parquetRows) end() error { return p.w.Close() }
