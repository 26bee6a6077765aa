package exec

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// content is what a static table holds from some batch on.
type content struct {
	table pebblestate.StaticTable
	built any // what Static.Build made of it; nil until a batch uses it
}

// tables are the static tables as a batch leaves them to the next, by index in Plan.Statics. It is a value: replaced
// and never changed.
type tables struct {
	inUse []*content // nil for a table that no batch has used yet
	next  []*content // the version that the next new batch is the first to use; nil if there is none
}

func (t *tables) clone() tables { return tables{slices.Clone(t.inUse), slices.Clone(t.next)} }

// take makes c the content in use, as a new version.
func (t *tables) take(i int, c *content) *content {
	c = &content{table: c.table, built: c.built}
	c.table.Version = 1
	if was := t.inUse[i]; was != nil {
		c.table.Version = was.table.Version + 1
	}
	t.inUse[i] = c
	if n := t.next[i]; n != nil && n.table.Digest == c.table.Digest {
		t.next[i] = nil
	}
	return c
}

// loadTables reads each static table. Content that differs from the stored copy becomes a new version. If a table
// cannot be read at all, the stored copy is used.
func loadTables(ctx context.Context, e *env) (tables, error) {
	t := tables{make([]*content, len(e.plan.Statics)), make([]*content, len(e.plan.Statics))}
	for i, s := range e.plan.Statics {
		stored, have, err := e.db().Static(ctx, s.Name)
		if err != nil {
			return t, err
		}
		if have {
			t.inUse[i] = &content{table: stored}
		}
		if e.cfg.replaying() {
			continue
		}
		c := t.inUse[i]
		table, err := ReadStatic(ctx, s, e.log)
		switch {
		case err != nil && have && batch.CodeOf(err) != batch.CodeFileDamaged:
			e.log.Warn("static table can't be read; continuing with the copy in the store", "table", s.Name, "error", err)
		case err != nil:
			return t, fmt.Errorf("static table %s: %w", s.Name, err)
		case !have || stored.Digest != table.Digest:
			c = &content{table: table}
			t.next[i] = c
			if have {
				e.log.Info("static table has changed: the next batch uses its new content", "table", s.Name, "rows", rowsOf(&table))
			}
		}
		if err := c.build(s); err != nil { // report a bad row before the first batch
			return t, locateInTable(ctx, s, err)
		}
		if e.cfg.Notices != nil {
			e.cfg.Notices.Table(s, partsOf(&c.table))
		}
	}
	return t, nil
}

func (c *content) build(s *plan.Static) (err error) {
	if c.built == nil {
		c.built, err = s.Build(partsOf(&c.table))
	}
	return err
}

// assign gives a job its static tables and updates t to what the batch leaves. A batch with a record uses the versions
// that the record names, and any other batch the newest.
func (t *tables) assign(ctx context.Context, e *env, j *job, rec *record) (err error) {
	for i, s := range e.plan.Statics {
		c := t.next[i]
		if rec != nil {
			if c, err = t.recorded(ctx, e, rec, i); err != nil {
				return err
			}
		}
		if c != nil {
			j.contents = append(j.contents, t.take(i, c))
		}
		if err := t.inUse[i].build(s); err != nil {
			return err
		}
		j.tables, j.versions = append(j.tables, t.inUse[i].built), append(j.versions, t.inUse[i])
	}
	return nil
}

// recorded returns the version of table i that a recorded batch is the first to use, or nil if it keeps the current one.
func (t *tables) recorded(ctx context.Context, e *env, rec *record, i int) (*content, error) {
	s := e.plan.Statics[i]
	at := slices.IndexFunc(rec.Statics, func(v txstate.StaticVersion) bool { return v.Name == s.Name })
	if at < 0 {
		if t.inUse[i] != nil {
			return nil, nil
		}
		return nil, batch.NewError(batch.Permanent, batch.CodeUnreplayable, "plan",
			fmt.Errorf("no content of static table %s is recorded with txid %d or before", s.Name, rec.Txid), "run it with the pipeline that recorded it")
	}
	want := rec.Statics[at].Digest
	if n := t.next[i]; n != nil && n.table.Digest == want {
		return n, nil
	}
	table, ok, err := e.staticWith(ctx, s.Name, want)
	switch {
	case err != nil:
		return nil, err
	case !ok:
		return nil, batch.NewError(batch.Permanent, batch.CodeUnreplayable, "plan",
			fmt.Errorf("txid %d used static table %s with digest %016x, which is neither in the store nor what the table holds now", rec.Txid, s.Name, want),
			"put the table back as it was until the batch has committed")
	}
	return &content{table: table}, nil
}

func rowsOf(t *pebblestate.StaticTable) int64 {
	var n int64
	for i := range t.Parts {
		n += int64(len(t.Parts[i].Records))
	}
	return n
}

func partsOf(t *pebblestate.StaticTable) []plan.StaticPart {
	parts := make([]plan.StaticPart, len(t.Parts))
	for i, p := range t.Parts {
		parts[i] = plan.StaticPart{Partition: p.Partition, Chunk: batch.Chunk{Records: p.Records, Fields: p.Fields}}
	}
	return parts
}

// ReadStatic reads what a static table holds now.
func ReadStatic(ctx context.Context, s *plan.Static, log hclog.Logger) (t pebblestate.StaticTable, err error) {
	em, err := s.Open(plan.Env{Logger: log.With("table", s.Name)})
	if err != nil {
		return t, err
	}
	defer func() { err = errors.Join(err, em.Close(ctx)) }()
	starts, err := em.Open(ctx, nil, true)
	if err != nil {
		return t, err
	}
	em.Admit(starts)
	ends, err := em.Ends(ctx)
	if err != nil {
		return t, err
	}
	slices.SortFunc(starts, func(a, b batch.Position) int { return a.Compare(b.Partition) })
	t.Name = s.Name
	d := digest(seedInput)
	for _, p := range starts {
		part := pebblestate.StaticPart{Partition: p.Partition}
		in := newInput()
		if end := ends[p.Partition]; end > p.Next {
			r := batch.Range{Partition: p.Partition, Start: p.Next, End: end, Identity: p.Identity, LeaderEpoch: p.LeaderEpoch}
			err := em.Read(ctx, r, func(c *batch.Chunk) error {
				in.add(c.Records)
				part.Fields = slices.Clone(c.Fields)
				for i := range c.Records {
					part.Records = append(part.Records, cloneRecord(&c.Records[i]))
				}
				return nil
			})
			if err != nil {
				return t, err
			}
		}
		got := in.result()
		d = d.text(p.Topic).word(uint64(p.Number)).word(uint64(got.Records)).word(got.Digest)
		for _, f := range part.Fields {
			d = d.text(f)
		}
		t.Parts = append(t.Parts, part)
	}
	t.Digest = d.sum()
	return t, nil
}

func cloneRecord(r *batch.Record) batch.Record {
	c := *r
	c.Key, c.Value = slices.Clone(r.Key), slices.Clone(r.Value)
	c.Headers = batch.CloneHeaders(r.Headers)
	return c
}
