package icebergsource

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/tridentd/tridentd/batch"
)

const (
	// A block has up to blockRows rows, and only as many as take about blockFileBytes in their file.
	blockRows      = 2048
	blockFileBytes = 1 << 20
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
	// keepBytes is the memory for earlier blocks. They serve the ranges that a replay reads out of order.
	keepBytes int64

	blocks []*block // the latest ones, in order
	next   func() (*block, error, bool)
	stop   func()
	cancel context.CancelFunc
}

// blockAt returns the block that has an offset of a span.
func (c *cursor) blockAt(ctx context.Context, s span, offset int64) (*block, error) {
	if !c.canReach(s, offset) {
		c.open(s, offset)
	}
	detach := context.AfterFunc(ctx, c.cancel)
	defer detach()
	for len(c.blocks) == 0 || c.blocks[len(c.blocks)-1].end <= offset {
		b, err, ok := c.next()
		if !ok {
			err = c.table.unreplayable(fmt.Errorf("the offset %d is not in the snapshot %d", offset, s.Snapshot))
		}
		if err != nil {
			c.close()
			return nil, cmp.Or(context.Cause(ctx), err)
		}
		c.add(b)
	}
	if !detach() { // the reader has been canceled, so no later call may continue with it
		c.close()
		return nil, context.Cause(ctx)
	}
	return c.blocks[slices.IndexFunc(c.blocks, func(b *block) bool { return offset < b.end })], nil
}

// canReach reports whether the cursor has an offset, or gets there sooner than a new one.
func (c *cursor) canReach(s span, offset int64) bool {
	if len(c.blocks) == 0 || c.blocks[0].span != s {
		return false
	}
	return c.blocks[0].start <= offset && offset-c.blocks[len(c.blocks)-1].end < groupRows
}

func (c *cursor) open(s span, offset int64) {
	c.close()
	ctx, cancel := context.WithCancel(context.Background())
	c.cancel = cancel
	c.next, c.stop = iter.Pull2(c.table.blocks(ctx, s, offset))
}

// add appends a block, and drops the earlier ones for which there is no room.
func (c *cursor) add(b *block) {
	first := len(c.blocks)
	for room := c.keepBytes; first > 0 && c.blocks[first-1].bytes() < room; first-- {
		room -= c.blocks[first-1].bytes()
	}
	c.blocks = append(slices.Delete(c.blocks, 0, first), b)
}

func (c *cursor) close() {
	if c.stop != nil {
		c.cancel()
		c.stop()
	}
	*c = cursor{table: c.table, keepBytes: c.keepBytes}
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
	schema *iceberg.Schema
	format rowFormat
	yield  func(*block) bool

	blockBytes int // of the previous block
}

func (r *spanReader) readFiles(ctx context.Context, t *lakeTable, from int64) error {
	snap, err := t.snapshotOf(ctx, r.span)
	if err != nil {
		return err
	}
	r.schema, r.format, err = t.chooseColumns(snap.metadata, r.span, snap.SchemaID)
	if err != nil {
		return err
	}
	files, err := snap.files(ctx, r.span.IsFullScan)
	if err != nil {
		return err
	}
	if rows := rowsOf(files); rows != r.span.Rows {
		return snap.classify(ctx, fmt.Errorf("its files have %d rows, and had %d", rows, r.span.Rows))
	}
	for len(files) > 0 {
		group := firstGroup(files)
		files = files[len(group):]
		if end := r.next + rowsOf(group); end <= from {
			r.next = end
		} else if err := r.readGroup(ctx, snap, group); err != nil {
			return err
		}
	}
	return nil
}

func (r *spanReader) readGroup(ctx context.Context, snap *snapshot, group []table.FileScanTask) error {
	if err := snap.checkDeletes(group); err != nil {
		return err
	}
	end := r.next + rowsOf(group)
	for len(group) > 0 {
		files, defaults := samePartition(snap.metadata, group, &r.format)
		group = group[len(files):]
		if err := r.scanFiles(ctx, snap, files, withDefaults(r.schema, defaults)); err != nil {
			return err
		}
	}
	return r.skipTo(end)
}

func (r *spanReader) scanFiles(ctx context.Context, snap *snapshot, files []table.FileScanTask, schema *iceberg.Schema) error {
	// With several files at once, the library buffers without a limit, and reorders rows after a failed read.
	scan := snap.scan(withSchema{snap.metadata, schema},
		table.WithSelectedFields(r.format.columns...), table.WithArrowBatchSize(rowsPerBlock(files)), table.WithMaxConcurrency(1))
	end := r.next + rowsOf(files)
	_, batches, err := scan.ReadTasks(ctx, files)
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
	if ctx.Err() != nil || snap.storage.Failure() != nil || r.next < end && !hasDeletes(files) {
		return snap.classify(ctx, errors.New("a file has fewer rows than its manifest says"))
	}
	return nil
}

func rowsPerBlock(files []table.FileScanTask) int {
	rows := int64(blockRows)
	for _, f := range files {
		if size := f.File.FileSizeBytes(); size > blockFileBytes {
			rows = min(rows, max(1, f.File.Count()/(size/blockFileBytes)))
		}
	}
	return int(rows)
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
