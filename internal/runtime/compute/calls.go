package compute

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/base/effort"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/calls"
	"github.com/tridentd/tridentd/state"
)

// A call is a lookup whose rows are the answers in Job.Answers.

// AskAhead gets the answers for the keys that the source stage has produced. It need not wait for the previous batch,
// so the services stay busy while that is computed. No result depends on whether it is called.
func (s *Stages) AskAhead(ctx context.Context, j *Job, read SourceOutput) error {
	for _, i := range s.Calls {
		feeds := func(t Task) bool { return t.Deltas.For(i) != nil || len(t.Feeds) > 0 && t.Feeds[i].Deltas > 0 }
		if s.skips(j, i) || !slices.ContainsFunc(read.Tasks, feeds) {
			continue
		}
		err := new(effort.Meter).Run(ctx, len(s.plan.Sources)+i, j.Space, func() error {
			_, err := s.runnerOf(j).Ask(ctx, j, i, read.Tasks)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Ask implements Runner.
func (s *Stages) Ask(ctx context.Context, j *Job, exchange int, tasks []Task) (*calls.Sheet, error) {
	keys := KeysFor(j.Space, tasks, exchange)
	defer keys.Discard()
	return j.Answers.Answer(ctx, s.plan.Exchanges[exchange].Call(), keys)
}

// KeysFor returns the keys of the deltas that tasks have for a lookup. The space records any error.
func KeysFor(space *spill.Space, tasks []Task, exchange int) *spill.SortBuffer {
	keys := space.NewSortBuffer()
	for _, deltas := range deltasFor(tasks, exchange) {
		for _, run := range deltas.Runs() {
			for c := spill.Scan([]*spill.Run{run}, 0); c.Next(); {
				keys.Add(0, spill.Entry{Key: bytes.Clone(c.Key)})
			}
		}
		for _, d := range deltas.InOrder() {
			keys.Add(0, spill.Entry{Key: deltas.Key(&d)})
		}
	}
	return keys
}

// showAnswers lets the stage after a call read its answers, until release is called.
func (s *Stages) showAnswers(ctx context.Context, step *Step, in *shardInput) (release func(), _ error) {
	sheet, err := s.Ask(ctx, step.Job, step.Number, step.Tasks)
	if err != nil {
		return nil, err
	}
	space := step.Job.Space
	byShard := space.NewSortBuffer()
	defer byShard.Discard()
	c := sheet.Read()
	for c.Next() {
		byShard.Add(state.ShardOf(c.Key, s.Shards), spill.WriteEntry(writeOf(c.Key, c.Answer)))
	}
	var found state.WriteSet
	builder := space.NewSetBuilder(&found, s.Shards)
	for shard, row := range byShard.All() {
		builder.Add(shard, row.Write())
	}
	builder.Finish()
	in.showOnly(&found)
	return builder.Release, cmp.Or(c.Err(), space.Err())
}

// showOnly makes the stage after a lookup read the given rows in place of the store.
func (in *shardInput) showOnly(found *state.WriteSet) {
	rows := &overlay{shards: found.Shards, dropped: [][]byte{{}}} // the empty prefix hides all rows of the store
	rows.spilled, _ = found.Spilled.(*spill.Writes)
	in.visible = []Overlays{{in.exchange.Kind.(*plan.Lookup).State: rows}}
}
