package remote

import (
	"context"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/pebblestate"
)

// This file takes static tables from the master to the other workers, one page at a time.

// tablePageBytes is the size of the keys and values at which a page ends.
const tablePageBytes = 1 << 20

// ServeTable answers a worker's request for a page of a static table that a batch in flight uses.
func (r *Dispatcher) ServeTable(request []byte) ([]byte, error) {
	in := enc.NewReader(request)
	index, digest := readIndex(in, len(r.plan.Statics)), in.Uint64()
	if err := in.Err(); err != nil {
		return nil, malformed(err)
	}
	var parts []pebblestate.StaticPart
	found := false
	r.mu.Lock()
	for _, j := range r.jobs { // order: equal digests mean equal contents
		if t := &j.Versions[index].Table; t.Digest == digest {
			parts, found = t.Parts, true
		}
	}
	r.mu.Unlock()
	if !found {
		return nil, fmt.Errorf("no batch in flight uses version %016x of static table %s", digest, r.plan.Statics[index].Name)
	}
	n := readIndex(in, len(parts)+1)
	if n == len(parts) {
		return nil, malformed(in.Err())
	}
	page := parts[n]
	page.Records = page.Records[readIndex(in, len(page.Records)+1):]
	count := 0
	for size := 0; count < len(page.Records) && size < tablePageBytes; count++ {
		size += 1 + len(page.Records[count].Key) + len(page.Records[count].Value)
	}
	last := count == len(page.Records)
	page.Records = page.Records[:count]
	return appendPart(enc.AppendBool(nil, last), page), malformed(in.Done())
}

// table returns the result of Static.Build for a version of a static table. It fetches the version from the master
// unless it is cached.
func (w *Worker) table(ctx context.Context, index int, digest uint64) (any, error) {
	if err := w.loading.Acquire(ctx); err != nil {
		return nil, err
	}
	defer w.loading.Release()
	if c := w.tables[index]; c != nil && c.Table.Digest == digest {
		return c.Built, nil
	}
	c := &compute.TableVersion{Table: pebblestate.StaticTable{Digest: digest}}
	var part pebblestate.StaticPart
	for {
		request := enc.AppendUint64(appendInt(nil, index), digest)
		answer, err := w.cfg.AskTable(ctx, appendInt(appendInt(request, len(c.Table.Parts)), len(part.Records)))
		if err != nil {
			return nil, err
		}
		if len(answer) == 0 {
			break
		}
		in := enc.NewReader(answer)
		last, page := in.Bool(), readPart(in)
		if err := in.Done(); err != nil {
			return nil, malformed(err)
		}
		page.Records = append(part.Records, page.Records...)
		part = page
		if last {
			c.Table.Parts = append(c.Table.Parts, part)
			part = pebblestate.StaticPart{}
		}
	}
	if err := c.Build(w.cfg.Plan.Statics[index]); err != nil {
		return nil, err
	}
	w.tables[index] = c
	w.dropIdleTasks() // they refer to the previous version
	return c.Built, nil
}

func appendPart(b []byte, p pebblestate.StaticPart) []byte {
	b = appendStrings(exchange.AppendPartition(b, p.Partition), p.Fields)
	return enc.AppendList(b, p.Records, func(b []byte, r batch.Record) []byte {
		b = enc.AppendVarint(enc.AppendVarint(b, r.Offset), r.Timestamp)
		return enc.AppendList(enc.AppendNullable(enc.AppendNullable(b, r.Key), r.Value), r.Headers, plan.AppendHeader)
	})
}

func readPart(in *enc.Reader) pebblestate.StaticPart {
	p := pebblestate.StaticPart{Partition: exchange.ReadPartition(in), Fields: readStrings(in)}
	p.Records = enc.ReadList(in, func(in *enc.Reader) batch.Record {
		return batch.Record{
			Offset: in.Varint(), Timestamp: in.Varint(), Key: in.Nullable(), Value: in.Nullable(),
			Headers: enc.ReadList(in, plan.ReadHeader),
		}
	})
	return p
}
