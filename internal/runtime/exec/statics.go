package exec

import (
	"context"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// tables are the static tables as a batch leaves them to the next, by index in Plan.Statics. It is a value: replaced
// and never changed.
type tables struct {
	inUse []*compute.TableVersion // nil for a table that no batch has used yet
	next  []*compute.TableVersion // the version that the next new batch is the first to use; nil if there is none
}

func (t *tables) clone() tables { return tables{slices.Clone(t.inUse), slices.Clone(t.next)} }

// take makes c the content in use, as a new version.
func (t *tables) take(i int, c *compute.TableVersion) *compute.TableVersion {
	c = &compute.TableVersion{Table: c.Table, Built: c.Built}
	c.Table.Version = 1
	if was := t.inUse[i]; was != nil {
		c.Table.Version = was.Table.Version + 1
	}
	t.inUse[i] = c
	if n := t.next[i]; n != nil && n.Table.Digest == c.Table.Digest {
		t.next[i] = nil
	}
	return c
}

// loadTables reads each static table. Content that differs from the stored copy becomes a new version. If a table
// cannot be read at all, the stored copy is used.
func loadTables(ctx context.Context, e *env) (tables, error) {
	t := tables{make([]*compute.TableVersion, len(e.plan.Statics)), make([]*compute.TableVersion, len(e.plan.Statics))}
	reader := StaticReader{Logger: e.log, Ceiling: e.cfg.Limits.Spill.Ceiling}
	for i, s := range e.plan.Statics {
		var table pebblestate.StaticTable
		var blank []string
		var readErr error
		if !e.cfg.replaying() { // first, because the stored copy of a table that is too large may not fit either
			if table, blank, readErr = reader.read(ctx, s); batch.CodeOf(readErr) == batch.CodeBatchTooLarge {
				return t, fmt.Errorf("static table %s: %w", s.Name, readErr)
			}
		}
		stored, have, err := e.db().Static(ctx, s.Name)
		if err != nil {
			return t, err
		}
		if have {
			t.inUse[i] = &compute.TableVersion{Table: stored}
		}
		if e.cfg.replaying() {
			continue
		}
		if readErr == nil && have {
			readErr = checkBlank(&stored, blank)
		}
		c := t.inUse[i]
		switch err := readErr; {
		case err != nil && have && batch.CodeOf(err) != batch.CodeFileDamaged:
			e.log.Warn("static table can't be read; continuing with the copy in the store", "table", s.Name, "error", err)
			if e.cfg.AcceptsTable != nil { // otherwise the next master's copy would replace the table
				e.cfg.AcceptsTable(s.Name, stored.Digest)
			}
		case err != nil:
			return t, fmt.Errorf("static table %s: %w", s.Name, err)
		case e.cfg.AcceptsTable != nil && !e.cfg.AcceptsTable(s.Name, table.Digest) && have && stored.Digest != table.Digest:
			e.log.Warn("this worker's copy of a static table differs from the cluster's, and is ignored", "table", s.Name,
				"remedy", "to change the table, restart the workers with a new --revision, or stop them all and start them again")
		case !have || stored.Digest != table.Digest:
			c = &compute.TableVersion{Table: table}
			t.next[i] = c
			if have {
				e.log.Info("static table has changed: the next batch uses its new content", "table", s.Name, "rows", compute.RowsOf(&table))
			}
		}
		if err := c.Build(s); err != nil { // report a bad row before the first batch
			return t, locateInTable(ctx, s, err)
		}
		if e.cfg.Notices != nil {
			e.cfg.Notices.Table(s, compute.PartsOf(&c.Table))
		}
	}
	return t, nil
}

// assign gives a job its static tables and updates t to what the batch leaves. A batch with a record uses the versions
// that the record names, and any other batch the newest.
func (t *tables) assign(ctx context.Context, e *env, j *compute.Job, rec *compute.Record) (err error) {
	for i, s := range e.plan.Statics {
		c := t.next[i]
		if rec != nil {
			if c, err = t.recorded(ctx, e, rec, i); err != nil {
				return err
			}
		}
		if c != nil {
			j.Contents = append(j.Contents, t.take(i, c))
		}
		if err := t.inUse[i].Build(s); err != nil {
			return err
		}
		j.Tables = append(j.Tables, t.inUse[i].Built)
		j.Versions = append(j.Versions, t.inUse[i])
	}
	return nil
}

// recorded returns the version of table i that a recorded batch is the first to use, or nil if it keeps the current one.
func (t *tables) recorded(ctx context.Context, e *env, rec *compute.Record, i int) (*compute.TableVersion, error) {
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
	if n := t.next[i]; n != nil && n.Table.Digest == want {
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
	return &compute.TableVersion{Table: table}, nil
}
