package icebergsource

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/iceberg-go/table"

	"github.com/tridentd/tridentd/batch"
)

const (
	// blockRows is the number of rows that are decoded at a time.
	blockRows = 2048
	// openFiles is the number of a group's files that are decoded at once.
	openFiles = 2
)

// block is the immutable records of some offsets in a span. The records take the first offsets.
type block struct {
	span       span
	start, end int64
	header     []string
	data       []byte
	ends       []uint32 // of each record in data
}

func (b *block) bytes() int64 { return int64(cap(b.data) + 4*len(b.ends)) }

// indexOf returns the index of the first record at or after an offset.
func (b *block) indexOf(offset int64) int {
	return int(min(max(offset-b.start, 0), int64(len(b.ends))))
}

func (b *block) value(i int) []byte {
	start := uint32(0)
	if i > 0 {
		start = b.ends[i-1]
	}
	return b.data[start:b.ends[i]:b.ends[i]]
}

// yield passes the block's records within a range to a function, in c.
func (b *block) yield(ctx context.Context, r batch.Range, c *batch.Chunk, yield func(*batch.Chunk) error) error {
	if err := context.Cause(ctx); err != nil {
		return err
	}
	*c = batch.Chunk{Records: c.Records[:0], Fields: b.header, IsProjected: true}
	for i := b.indexOf(r.Start); i < b.indexOf(r.End); i++ {
		c.Records = append(c.Records, batch.Record{Offset: b.start + int64(i), Value: b.value(i)})
	}
	if len(c.Records) == 0 {
		return nil
	}
	return yield(c)
}

// cursor reads the blocks of spans. It continues where it can, because a file can only be read from its beginning. One
// goroutine at a time may use it.
type cursor struct {
	table *lakeTable
	last  *block // nil unless blocks are being read
	next  func() (*block, error, bool)
	stop  func()
}

// blockAt returns the block that has an offset of a span. ctx must last as long as the cursor.
func (c *cursor) blockAt(ctx context.Context, s span, offset int64) (*block, error) {
	canContinue := c.last != nil && c.last.span == s && c.last.start <= offset && offset-c.last.end < groupRows
	if !canContinue {
		c.close()
		c.next, c.stop = iter.Pull2(c.table.blocks(ctx, s, offset))
	}
	for c.last == nil || c.last.end <= offset {
		b, err, ok := c.next()
		if !ok {
			err = c.table.gone(fmt.Errorf("the offset %d is not in the snapshot %d", offset, s.Snapshot))
		}
		if err != nil {
			c.close()
			return nil, err
		}
		c.last = b
	}
	return c.last, nil
}

func (c *cursor) close() {
	if c.stop != nil {
		c.stop()
	}
	*c = cursor{table: c.table}
}

// errStopped says that the consumer of blocks wants no more.
var errStopped = errors.New("stopped")

// blocks yields the consecutive blocks of a span, from the group that has an offset. An error ends them.
func (t *lakeTable) blocks(ctx context.Context, s span, from int64) iter.Seq2[*block, error] {
	return func(yield func(*block, error) bool) {
		r := spanReader{span: s, next: s.Start, yield: func(b *block) bool { return yield(b, nil) }}
		var err error
		if s.Rows > 0 {
			err = r.readFiles(ctx, t, from)
		}
		switch {
		case err == nil:
			_ = r.skipTo(s.End) // nothing follows
		case !errors.Is(err, errStopped):
			yield(nil, err)
		}
	}
}

// spanReader is one call of lakeTable.blocks.
type spanReader struct {
	span   span
	next   int64 // the start of the next block
	format rowFormat
	yield  func(*block) bool

	blockBytes int // of the previous block
}

func (r *spanReader) readFiles(ctx context.Context, t *lakeTable, from int64) error {
	snap, err := t.snapshotOf(ctx, r.span)
	if err != nil {
		return err
	}
	written := r.span.Names
	if snap.SchemaID != nil {
		written = *snap.SchemaID
	}
	schema, format, err := t.bind(snap.metadata, r.span.Names, written)
	if err != nil {
		return err
	}
	r.format = format
	files, err := snap.files(ctx, r.span.IsWhole)
	if err != nil {
		return err
	}
	if rows := rowsOf(files); rows != r.span.Rows {
		return snap.classify(ctx, fmt.Errorf("its files have %d rows, and had %d", rows, r.span.Rows))
	}
	scan := snap.scan(withSchema{snap.metadata, schema},
		table.WithSelectedFields(format.columns...), table.WithArrowBatchSize(blockRows), table.WithMaxConcurrency(openFiles))
	for len(files) > 0 {
		group := firstGroup(files)
		files = files[len(group):]
		if end := r.next + rowsOf(group); end <= from {
			r.next = end
		} else if err := r.readGroup(ctx, snap, scan, group); err != nil {
			return err
		}
	}
	return nil
}

func (r *spanReader) readGroup(ctx context.Context, snap *snapshot, scan *table.Scan, group []table.FileScanTask) error {
	if err := snap.checkDeletes(group); err != nil {
		return err
	}
	end := r.next + rowsOf(group)
	_, batches, err := scan.ReadTasks(ctx, group)
	if err != nil {
		return snap.classify(ctx, err)
	}
	for rows, err := range batches {
		if err != nil {
			return snap.classify(ctx, err)
		}
		b := r.encode(rows)
		rows.Release()
		if b.end > end {
			return snap.classify(ctx, errors.New("a file has more rows than its manifest says"))
		}
		if err := r.pass(b); err != nil {
			return err
		}
	}
	// A failed or canceled read must never pass for deleted rows.
	if ctx.Err() != nil || snap.storage.Failure() != nil || r.next < end && !hasDeletes(group) {
		return snap.classify(ctx, errors.New("a file has fewer rows than its manifest says"))
	}
	return r.skipTo(end)
}

func hasDeletes(group []table.FileScanTask) bool {
	for _, f := range group {
		if len(f.DeleteFiles)+len(f.EqualityDeleteFiles)+len(f.DeletionVectorFiles) > 0 {
			return true
		}
	}
	return false
}

// encode returns the next block.
func (r *spanReader) encode(rows arrow.RecordBatch) *block {
	b := &block{span: r.span, start: r.next, end: r.next + rows.NumRows(), header: r.format.header}
	b.data = make([]byte, 0, r.blockBytes+r.blockBytes/16)
	b.ends = make([]uint32, rows.NumRows())
	appendRow := r.format.appenderOf(rows)
	for i := range b.ends {
		b.data = appendRow(b.data, i)
		b.ends[i] = uint32(len(b.data))
	}
	r.blockBytes = len(b.data)
	return b
}

// skipTo passes the offsets up to end, which have no records.
func (r *spanReader) skipTo(end int64) error {
	return r.pass(&block{span: r.span, start: r.next, end: end})
}

func (r *spanReader) pass(b *block) error {
	r.next = b.end
	if b.start < b.end && !r.yield(b) {
		return errStopped
	}
	return nil
}
