package adhoc

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/op/vecop"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/txstate"
)

// shards is few, because a query uses one core and has a task for each.
const shards = 16

// run computes the batch of a query, whose rows go to catalog.Catalog.Answer.
func (c *compiled) run(ctx context.Context, space *spill.Space) error {
	pl := vecop.Compile(c.logical, &c.catalog)
	pl.Name = "query"
	c.guardKeys(pl, space)
	empty, err := scripted.OpenMemory(ctx, pl)
	if err != nil {
		return err
	}
	defer empty.Close() //nolint:errcheck // nothing was written
	job := &compute.Job{Batch: &batch.Batch{Txid: 1, Time: time.Unix(0, 0)}, Semantics: txstate.CurrentSemantics, Space: space}
	for _, s := range pl.Sources {
		job.Ranges = append(job.Ranges, batch.Range{Partition: batch.Partition{Source: s.ID}})
	}
	program := compute.NewProgram(pl, shards)
	program.OnBad = plan.Stop // the sources decide that in a pipeline, and a query may have none
	stages := compute.NewStages(compute.Config{
		Program: program, Store: func() compute.Store { return empty },
		Exchange: new(exchange.Memory), Procs: 1, Now: time.Now,
	}, func(ctx context.Context, source int, _ batch.Range, yield func(*batch.Chunk) error) error {
		return c.scans[source].read(ctx, yield)
	})
	_, err = stages.Compute(ctx, job, compute.Past{Carry: compute.Carry{Times: watermark.New(pl)}})
	return err
}

// guardKeys makes the operators that hold all rows of a key in memory account for them.
func (c *compiled) guardKeys(pl *plan.Plan, space *spill.Space) {
	for _, e := range pl.Exchanges {
		holds := func(op rel.Operator) bool { return op.Base().Name == e.Name && holdsRows(op) }
		if p := e.Process(); p != nil && p.Changes != plan.NoChanges && slices.ContainsFunc(c.logical.Operators, holds) {
			newOperator := p.NewOperator
			p.NewOperator = func() plan.Operator { return guarded{newOperator(), space} }
		}
	}
}

// holdsRows reports whether an operator computes window functions, or makes a list of the rows of a group.
func holdsRows(op rel.Operator) bool {
	if a, ok := op.(*rel.Aggregate); ok {
		return slices.ContainsFunc(a.Values, func(v rel.Value) bool { return v.Type.Kind == vec.List })
	}
	_, over := op.(*rel.Over)
	return over
}

type guarded struct {
	plan.Operator
	space *spill.Space
}

var keyRows = spill.Content{Op: "query", What: "the rows of one key"}

// Key implements plan.Operator.
func (g guarded) Key(c *plan.KeyContext, key, old []byte, deltas [][]byte) (_ []byte, keep bool, _ error) {
	const copies, perRow = 4, 128
	account, size := g.space.Account(), 0
	defer account.Release()
	for change := range c.Changes.All() {
		size += copies*len(change.Row) + perRow
		if err := account.Pin(size, &keyRows); err != nil {
			return nil, false, err
		}
	}
	return g.Operator.Key(c, key, old, deltas)
}

// chunkBytes ends a chunk of large rows early.
const chunkBytes = 256 << 10

// read passes the rows of a scan to yield, as records with their stored keys and values.
func (s *scan) read(ctx context.Context, yield func(*batch.Chunk) error) error {
	var chunk batch.Chunk
	var offset int64
	size := 0
	for _, span := range s.spans {
		if span.To != nil && bytes.Compare(span.From, span.To) >= 0 {
			continue
		}
		for row, err := range s.Scan(ctx, span, nil) {
			if err != nil {
				return err
			}
			chunk.Records = append(chunk.Records, batch.Record{Offset: offset, Key: row.Key, Value: row.Value})
			offset, size = offset+1, size+len(row.Key)+len(row.Value)
			if len(chunk.Records) < vecop.BlockRows && size < chunkBytes {
				continue
			}
			if err := yield(&chunk); err != nil {
				return err
			}
			chunk.Records, size = chunk.Records[:0], 0
		}
	}
	return yield(&chunk)
}

// decoder is the catalog.Decoder of a scan.
type decoder struct {
	table     *query.Table
	fields    []catalog.Target
	positions []int // of the fields in row
	row       []value.Value
}

func (s *scan) newDecoder(fields []catalog.Target, _ *vec.Arena) catalog.Decoder {
	d := &decoder{table: s.Table, fields: fields}
	for _, f := range fields {
		position, _ := strconv.Atoi(f.Name) // scan.source has named it
		d.positions = append(d.positions, position)
	}
	return d
}

// Header implements catalog.Decoder.
func (*decoder) Header([]string) error { return nil }

// Reset implements catalog.Decoder.
func (*decoder) Reset() {}

// Decode implements catalog.Decoder.
func (d *decoder) Decode(r *batch.Record, i int) (err error) {
	if len(d.fields) == 0 {
		return nil
	}
	schema := &d.table.Schema
	if d.row, err = query.Decode(d.row[:0], *schema, r.Key, r.Value); err != nil {
		return err
	}
	for k, f := range d.fields {
		if v := d.row[d.positions[k]]; f.Column.SetValue(i, v) != nil {
			return invalid(fmt.Errorf("column %s of %s holds %s, which is out of range for %s",
				query.Columns(*schema)[d.positions[k]].Name, schema.Name, v, sqlfunc.TypeOfColumn(f.Type)), "read that column without SQL")
		}
	}
	return nil
}
