package compute

import (
	"context"
	"errors"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/timefmt"
	"github.com/tridentd/tridentd/internal/format/hive"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// TableVersion is the content of a static table from some batch on.
type TableVersion struct {
	Table pebblestate.StaticTable
	Built any // the result of Static.Build; nil until a batch uses it
}

// Build sets c.Built from the table's rows, unless it is already set.
func (c *TableVersion) Build(s *plan.Static) (err error) {
	if c.Built == nil {
		c.Built, err = s.Build(PartsOf(&c.Table))
	}
	return err
}

// RowsOf counts the rows of a static table.
func RowsOf(t *pebblestate.StaticTable) int64 {
	var n int64
	for i := range t.Parts {
		n += int64(len(t.Parts[i].Records))
	}
	return n
}

// PartsOf returns a stored static table in the form that Static.Build takes.
func PartsOf(t *pebblestate.StaticTable) []plan.StaticPart {
	parts := make([]plan.StaticPart, len(t.Parts))
	for i, p := range t.Parts {
		parts[i] = plan.StaticPart{Partition: p.Partition, Chunk: batch.Chunk{Records: p.Records, Fields: p.Fields}}
	}
	return parts
}

// blankFiles is the emitter of package file.
type blankFiles interface{ IsBlank(batch.Partition) bool }

// ReadStatic reads what a static table holds now. admit sees all records before they are kept, and may refuse them.
// blank names the files that have no bytes.
func ReadStatic(
	ctx context.Context, s *plan.Static, env plan.Env, admit func([]batch.Record) error,
) (t pebblestate.StaticTable, blank []string, err error) {
	em, err := s.Open(env)
	if err != nil {
		return t, nil, err
	}
	defer func() { err = errors.Join(err, em.Close(ctx)) }()
	starts, err := em.Open(ctx, nil, true)
	if err != nil {
		return t, nil, err
	}
	_, isFile := em.(emitter.Locator)
	if isFile && len(starts) == 0 {
		return t, nil, batch.NewError(batch.Permanent, batch.CodeFileMissing, "open", errors.New("no file matches, so lookups would find no rows"),
			"correct the pattern, or start once the file is there; for an empty table, provide a header or an empty line")
	}
	em.Admit(starts)
	ends, err := em.Ends(ctx)
	if err != nil {
		return t, nil, err
	}
	slices.SortFunc(starts, func(a, b batch.Position) int { return a.Compare(b.Partition) })
	t.Name = s.Name
	d := digest(seedInput)
	for _, p := range starts {
		part := pebblestate.StaticPart{Partition: p.Partition}
		if files, ok := em.(blankFiles); ok && ends[p.Partition] == 0 && files.IsBlank(p.Partition) {
			blank = append(blank, p.Topic)
		}
		in := newInput()
		if end := ends[p.Partition]; end > p.Next {
			r := batch.Range{Partition: p.Partition, Start: p.Next, End: end, Identity: p.Identity, LeaderEpoch: p.LeaderEpoch}
			err := em.Read(ctx, r, func(c *batch.Chunk) error {
				if err := admit(c.Records); err != nil {
					return err
				}
				in.add(c.Records)
				part.Fields = slices.Clone(c.Fields)
				for i := range c.Records {
					part.Records = append(part.Records, cloneRecord(&c.Records[i]))
				}
				return nil
			})
			if err != nil {
				return t, nil, err
			}
		}
		got := in.result()
		d = d.text(p.Topic).word(uint64(p.Number)).word(uint64(got.Records)).word(got.Digest)
		for _, f := range timefmt.WithoutLocalMarks(part.Fields) {
			d = d.text(f)
		}
		if isFile && len(part.Records) > 0 && hive.ColumnsOf(p.Topic) != nil {
			first := &part.Records[0]
			first.Headers = append(first.Headers, batch.Header{Key: plan.PartitionColumnsHeader})
			d = d.text(plan.PartitionColumnsHeader)
		}
		t.Parts = append(t.Parts, part)
	}
	t.Digest = d.sum()
	return t, blank, nil
}

func cloneRecord(r *batch.Record) batch.Record {
	c := *r
	c.Key, c.Value = slices.Clone(r.Key), slices.Clone(r.Value)
	c.Headers = batch.CloneHeaders(r.Headers)
	return c
}
