package query

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// This file computes the rows of a stream. They look like those of a state of the kind "rows". The key of a row is that
// of its operator, followed by the row's number within that key. In a merged stream, the number of the part comes first.

// checkRows returns the error of CheckReadable, or that of a stream whose rows cannot be computed from the snapshot.
func (t *Table) checkRows(ctx context.Context) error {
	if err := t.answers.CheckReadable(ctx, t.snap, t.states()...); err != nil || t.Stream == nil {
		return t.explainRemoval(err)
	}
	if t.Stream.Unreadable != nil || t.snap.Txid() == 0 {
		return t.Stream.Unreadable
	}
	stored, err := t.snap.Schemas()
	if err != nil {
		return err
	}
	refuse := func(cause string, remedy phrase.Phrase) error {
		return phrase.NewError(batch.Permanent, batch.CodeConfiguration, "query", phrase.Errorf("%s: %s", phrase.Stream(t.Schema.Name), cause), remedy)
	}
	for _, p := range t.Stream.Parts {
		own := p.Exchange.Rows().Schema
		i := slices.IndexFunc(stored, func(s state.Schema) bool { return s.Name == own.Name })
		switch {
		case i < 0:
			return refuse("the store does not have its state "+own.Name, phrase.Plain("use the pipeline that has written the store, or run this one first"))
		case !slices.Equal(stored[i].Key, own.Key) || !slices.Equal(stored[i].Values, own.Values):
			return refuse("the store has the state "+own.Name+" in another form than the pipeline describes",
				phrase.Of("use the pipeline that has written the store, or %s", cmdline.Migrate.Run()))
		case t.snap.Outdated(own.Name) && HasPrivateRows(p.Exchange):
			return refuse("an earlier release has written the state "+own.Name, phrase.Plain("run the pipeline once, which converts the store"))
		}
	}
	return t.CheckDerivable()
}

var errEnough = errors.New("the reader has stopped")

func (t *Table) scanStream(ctx context.Context, selected ResultKeys, start []byte) iter.Seq2[pebblestate.Row, error] {
	return func(yield func(pebblestate.Row, error) bool) {
		var group []byte
		var n int64
		skips := start != nil
		err := t.compute(ctx, selected, start, func(key []byte, left any) error {
			if !bytes.Equal(key, group) {
				group, n = slices.Clip(bytes.Clone(key)), 0
			}
			skips = skips && bytes.HasPrefix(start, group)
			return t.Stream.Rows(left, func(values []byte) error {
				n++
				row := pebblestate.Row{Key: value.AppendKeyInt(group, n), Value: values}
				if skips && bytes.Compare(row.Key, start) < 0 || yield(row, nil) {
					return nil
				}
				return errEnough
			})
		})
		if err != nil && !errors.Is(err, errEnough) {
			yield(pebblestate.Row{}, err)
		}
	}
}

// Compute runs the steps of a stream over the current results of its operators. It calls take with the tasks' output,
// in pieces that each belong to one key. start is a row's key as in Scan, but Compute begins with the first row of the
// operator key that contains it.
func (t *Table) Compute(ctx context.Context, span Span, start []byte, take func(key []byte, left any) error) error {
	return t.compute(ctx, ResultKeys{From: span.From, To: span.To}, start, take)
}

func (t *Table) compute(ctx context.Context, selected ResultKeys, start []byte, take func(key []byte, left any) error) error {
	if err := t.Check(ctx); err != nil || t.snap.Txid() == 0 {
		return err
	}
	statics, err := t.answers.tablesOf(ctx, t.Stream.Tables, t.snap)
	if err != nil {
		return err
	}
	for i, p := range t.Stream.Parts {
		c := &computing{task: p.NewTask(), batch: &batch.Batch{Txid: t.snap.Txid()}, statics: statics, take: take}
		keys := selected
		if len(t.Stream.Parts) > 1 {
			c.key, keys = value.AppendKeyInt(nil, int64(i)), ResultKeys{}
		}
		c.lead, keys.Pace = len(c.key), t.Pace
		rest, here := bytes.CutPrefix(start, c.key)
		if start != nil {
			if !here {
				continue
			}
			keys.Start, here = leadingColumns(rest, len(p.Exchange.Rows().Schema.Key))
			if !here {
				return batch.NewError(batch.Permanent, batch.CodeConfiguration, "query",
					fmt.Errorf("%x is not the id of a row of %s", start, t.Schema.Name), "pass the next of a page as the cursor")
			}
			start = nil
		}
		if err := EachResult(ctx, t.snap, p.Exchange, keys, c.result); err != nil {
			return err
		}
		if err := c.flush(); err != nil {
			return err
		}
	}
	return nil
}

// A piece ends with its key, or at one of these limits.
const (
	pieceResults = 256
	pieceBytes   = 256 << 10
)

// computing runs the task of one part of a stream.
type computing struct {
	task    plan.StageTask
	batch   *batch.Batch
	statics []any
	take    func(key []byte, left any) error
	lead    int // the length of the part's number in key

	// These describe the current piece.
	tc            *plan.TaskContext
	key           []byte
	results, size int
}

func (c *computing) result(key, row []byte) error {
	if c.results == pieceResults || c.size >= pieceBytes || !bytes.Equal(key, c.key[c.lead:]) {
		if err := c.flush(); err != nil {
			return err
		}
	}
	if c.results == 0 {
		// A row on which a step fails was rejected by its batch, and is not part of the stream.
		c.tc = &plan.TaskContext{Batch: c.batch, OnBad: plan.Skip, Statics: c.statics, EventTime: txstate.NoTime, Persist: make([]any, 1)}
		c.key = append(c.key[:c.lead], key...)
		if err := c.task.Begin(c.tc); err != nil {
			return err
		}
	}
	c.results, c.size = c.results+1, c.size+len(row)
	return c.task.Row(key, row)
}

func (c *computing) flush() error {
	if c.results == 0 {
		return nil
	}
	c.results, c.size = 0, 0
	if err := c.task.End(); err != nil || c.tc.Persist[0] == nil {
		return err
	}
	return c.take(c.key, c.tc.Persist[0])
}
