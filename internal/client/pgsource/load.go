package pgsource

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/internal/format/pgoutput"
	"github.com/tridentd/tridentd/internal/format/rowchange"
)

// load copies the tables that need it, from one snapshot. Each is saved when it is complete. Their checkpoints are not
// consistent: that takes the changes of all tables up to the snapshot's point.
func (s *session) load(ctx context.Context) error {
	tables := slices.DeleteFunc(slices.Clone(s.tables), func(t receiver.Table) bool { return !s.needsCopy(t) })
	if len(tables) == 0 {
		return nil
	}
	c, err := s.db.connect(ctx, forReplication)
	if err != nil {
		return err
	}
	defer c.close()
	defer s.update(func(st *receiver.Status) { st.Copy = nil })
	point, err := s.beginSnapshot(ctx, c)
	if err != nil {
		return err
	}
	cat, err := s.lock(ctx, c, tables)
	if err != nil {
		return err
	}
	for i, t := range tables {
		r, began := cat.Tables[i], time.Now()
		progress := receiver.Copy{Table: t.Source, Done: i, Tables: len(tables)}
		for _, leaf := range r.leaves() {
			progress.Expected += leaf.Rows
		}
		if r.Inherited {
			s.env.Logger.Warn("a table has inheritance children, whose rows are not read with it; declare them as tables of their own",
				"table", t.Source)
		}
		if err := s.copyTable(ctx, c, t, r, &progress); err != nil {
			return err
		}
		empty, err := emptyLeaves(ctx, c, r)
		if err != nil {
			return err
		}
		if err := s.in.Commit(ctx, receiver.Checkpoint{Position: uint64(s.position())}); err != nil {
			return err
		}
		s.state.Tables[t.Source] = &tracked{Point: point, Seen: r.lasting(), Horizon: cat.Horizon, Empty: empty}
		if i == len(tables)-1 {
			s.update(func(st *receiver.Status) { st.Copy = nil })
		}
		if err := s.save(ctx); err != nil {
			return err
		}
		s.env.Logger.Info("a table is copied", "table", t.Source, "rows", progress.Rows, "took", time.Since(began).Round(time.Millisecond))
	}
	return nil
}

var errChangedSinceSnapshot = batch.NewError(batch.Transient, batch.CodeUnavailable, "copy",
	errors.New("a table was truncated, rewritten or replaced just when its copy began"), "")

// beginSnapshot begins a transaction on c that sees exactly what has committed before the returned point.
func (s *session) beginSnapshot(ctx context.Context, c *conn) (pgoutput.LSN, error) {
	if err := c.exec(ctx, "take a snapshot", "BEGIN READ ONLY ISOLATION LEVEL REPEATABLE READ"); err != nil {
		return 0, err
	}
	return s.awaitSlot(ctx, c, s.state.Slot+"_"+randomID(4), "TEMPORARY LOGICAL pgoutput USE_SNAPSHOT")
}

// lock locks the tables against DDL in c's transaction, and returns their definitions in its snapshot. It fails if that
// cannot be read any more: a table that has been truncated or rewritten since would look empty.
func (s *session) lock(ctx context.Context, c *conn, tables []receiver.Table) (*catalog, error) {
	cat, err := readCatalog(ctx, c, s.publicationName(), tables)
	if err != nil {
		return nil, err
	}
	if faults := cat.faults(tables, c.version, s.needsCopy); faults != nil {
		return nil, together(faults)
	}
	if err := c.exec(ctx, "lock the tables", limitLocks+"LOCK TABLE "+join(cat.Tables, (*relation).only)+" IN ACCESS SHARE MODE"); err != nil {
		return nil, err
	}
	if cat, err = readCatalog(ctx, c, s.publicationName(), tables); err != nil {
		return nil, err
	}
	for _, r := range cat.Tables {
		if !r.Current || r.Published == "" || slices.ContainsFunc(r.Parts, func(p part) bool { return !p.Current }) {
			return nil, errChangedSinceSnapshot
		}
	}
	return cat, nil
}

// copyTable appends a load and all rows of a table. A query needs no unescaping, unlike COPY, and is streamed too.
func (s *session) copyTable(ctx context.Context, c *conn, t receiver.Table, r *relation, progress *receiver.Copy) error {
	const reportRows, logEvery = 4096, 10 * time.Second
	table := slices.IndexFunc(s.tables, func(other receiver.Table) bool { return other.Source == t.Source })
	logged := time.Now()
	report := func() {
		s.update(func(st *receiver.Status) { st.Copy = new(*progress) })
		if time.Since(s.Status().Measured) >= s.db.Poll {
			_ = s.measureSlot(ctx) // the copy has a connection of its own, and the next check reports a failure of this one
		}
		if time.Since(logged) >= logEvery {
			s.env.Logger.Info(progress.String())
			logged = time.Now()
		}
	}
	report()
	change := rowchange.Change{Op: rowchange.Load}
	record := change.Append(nil)
	if err := s.in.Append(ctx, table, record); err != nil {
		return err
	}
	change = rowchange.Change{Op: rowchange.Set, New: make([]rowchange.Cell, len(t.Columns))}
	// Leaving the results unread would make closing them wait for the rest of the table.
	ctx, abandon := context.WithCancel(ctx)
	results := c.Exec(ctx, fmt.Sprintf("SELECT %s FROM %s", join(t.Columns, sqldb.QuoteColumn), r.only()))
	defer results.Close() //nolint:errcheck // an error has been returned
	defer abandon()
	for results.NextResult() {
		for rows := results.ResultReader(); rows.NextRow(); {
			for i, text := range rows.Values() {
				change.New[i].Text = text
			}
			record = change.Append(record[:0])
			if err := s.in.Append(ctx, table, record); err != nil {
				return err
			}
			progress.Rows++
			if progress.Rows%reportRows == 0 {
				report()
			}
		}
	}
	if err := results.Close(); err != nil {
		return failure("copy table "+t.Source, err)
	}
	return nil
}
