package polled

import (
	"context"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
)

const (
	callTimeout   = 30 * time.Second
	correctTheLog = "correct the implementation of polled.Log"
)

// client calls a Log, and checks that its answers keep to the contract.
type client struct {
	log           Log
	source, topic string
}

func (c client) owns(p batch.Partition) bool { return p.Source == c.source && p.Topic == c.topic }

// call runs a method of a Log within callTimeout, and turns its panic into a permanent error.
func call[T any](ctx context.Context, name string, method func(context.Context) (T, error)) (_ T, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	defer func() {
		if v := recover(); v != nil {
			cause := fmt.Errorf("%s panicked: %v\n%s", name, v, debug.Stack())
			err = batch.NewError(batch.Permanent, batch.CodeUserError, "read", cause, correctTheLog)
		}
	}()
	return method(ctx)
}

// listing is one answer of Log.Partitions.
type listing map[batch.Partition]Partition

func (c client) list(ctx context.Context) (listing, error) {
	all, err := call(ctx, "Partitions", c.log.Partitions)
	if err != nil {
		return nil, fmt.Errorf("listing the partitions of %s: %w", c.topic, err)
	}
	listed := make(listing, len(all))
	for _, p := range all {
		id := batch.Partition{Source: c.source, Topic: c.topic, Number: p.Number}
		if _, twice := listed[id]; twice {
			return nil, brokenContract(id, "Partitions lists it twice")
		}
		if p.Number < 0 || p.Start < 0 || p.End < p.Start {
			return nil, brokenContract(id, "Partitions returned the invalid partition %+v", p)
		}
		listed[id] = p
	}
	return listed, nil
}

// read returns at least one and at most n records, from an offset on.
func (c client) read(ctx context.Context, p batch.Partition, start, n int64) ([]batch.Record, error) {
	records, err := call(ctx, "Read", func(ctx context.Context) ([]batch.Record, error) {
		return c.log.Read(ctx, p.Number, start, start+n)
	})
	if err != nil {
		return nil, fmt.Errorf("reading %s from offset %d: %w", p, start, err)
	}
	if len(records) == 0 || int64(len(records)) > n {
		return nil, brokenContract(p, "Read returned %d records for the offsets [%d,%d)", len(records), start, start+n)
	}
	for i := range records {
		if want := start + int64(i); records[i].Offset != want {
			return nil, brokenContract(p, "Read returned the offset %d in place of %d", records[i].Offset, want)
		}
	}
	return records, nil
}

// reread passes the records of a range to yield, straight from the log.
func (c client) reread(ctx context.Context, r batch.Range, yield func(*batch.Chunk) error) error {
	listed, err := c.list(ctx)
	if err != nil {
		return err
	}
	if lost := listed.check(r); lost != nil {
		cause := fmt.Errorf("the offsets [%d,%d) cannot be read again: %w", r.Start, r.End, lost.Err)
		advice := phrase.Of("restore the log's records; or, if the batch has not committed, drop it %s", cmdline.Abandon.By())
		return phrase.NewError(batch.Permanent, batch.CodeUnreplayable, "read", cause, advice).At(r.Partition, r.Start)
	}
	page := int64(firstPage)
	for at := r.Start; at < r.End; {
		records, err := c.read(ctx, r.Partition, at, min(page, r.End-at))
		if err != nil {
			return err
		}
		if err := yield(&batch.Chunk{Records: records}); err != nil {
			return err
		}
		at += int64(len(records))
		page = nextPage(page, records, pageBytes)
	}
	return nil
}

// check returns the reason why the log does not hold a range, or nil. The range may be empty.
func (l listing) check(r batch.Range) *batch.Error {
	lost := func(code batch.Code, advice phrase.Phrase, format string, args ...any) *batch.Error {
		return phrase.NewError(batch.Permanent, code, "read", fmt.Errorf(format, args...), advice).At(r.Partition, r.Start)
	}
	switch p, exists := l[r.Partition]; {
	case !exists:
		advice := phrase.Plain("list it again, with Start equal to End if its records are gone")
		return lost(batch.CodeTopicMissing, advice, "the log no longer lists the partition")
	case r.Identity != "" && r.Identity != p.Identity:
		advice := phrase.Of("restore the log, or keep the results and read the new partition from its start %s",
			remedy.Reset(r.Partition, p.Start).By())
		return lost(batch.CodeTopicChanged, advice,
			"the partition was recreated: its identity was %q, and is %q", r.Identity, p.Identity)
	case p.End < r.End:
		truncated := &remedy.Truncation{
			Err:    fmt.Errorf("the partition had reached offset %d, and now ends at %d", r.End, p.End),
			Offset: min(p.End, r.Start),
		}
		return truncated.At(r.Partition, r.Start)
	case p.Start > r.Start:
		return lost(batch.CodeOutOfRange, remedy.SkipLost, "the partition now starts at offset %d", p.Start)
	}
	return nil
}

// rangeAt returns the empty range at a position.
func rangeAt(at batch.Position) batch.Range {
	return batch.Range{Partition: at.Partition, Start: at.Next, End: at.Next, Identity: at.Identity}
}

func brokenContract(p batch.Partition, format string, args ...any) error {
	return batch.NewError(batch.Permanent, batch.CodeUserError, "read", fmt.Errorf(format, args...), correctTheLog).
		At(p, batch.NoOffset)
}

// A page is the number of records that one call of Log.Read asks for. Their size is not known in advance, so pages start
// small and grow.
const (
	firstPage = 4
	maxPage   = 4096
	pageBytes = 1 << 20
)

// nextPage returns how many records to request next, so that they take about the given bytes of memory. It estimates
// their size from the records of the last page.
func nextPage(page int64, last []batch.Record, bytes int64) int64 {
	fitting := bytes * int64(len(last)) / memoryOf(last)
	return max(1, min(fitting, 4*page, maxPage))
}

// sizeOf is the size of a record as emitter.Limit counts it.
func sizeOf(r *batch.Record) int64 {
	size := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += len(h.Key) + len(h.Value)
	}
	return int64(size)
}

func memoryOf(records []batch.Record) (bytes int64) {
	const perRecord = 88 // the size of a batch.Record
	for i := range records {
		bytes += perRecord + sizeOf(&records[i])
	}
	return bytes
}
