package replay

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// A run keeps the order of a source's records only if a result depends on it. A fill repeats batches that may have been
// planned without such a result, so it is refused if it needs an order that they do not have.

// misorderError says that one partition is applied before earlier records of another.
type misorderError struct {
	later, earlier batch.Partition
	areFiles       bool
}

func (e *misorderError) Error() string {
	return fmt.Sprintf("it would apply %s before earlier records of %s", e.later, e.earlier)
}

var remedyMisorder = phrase.Of("the store is unchanged: keep %s, add a copy of it under a new name, and read from the copy, "+
	"which is applied from its start in the right order; or count only new records with %s; or, to discard all results "+
	"and compute them again, %s",
	phrase.ByLanguage{YAML: "that source and a stream that reads it", SQL: "that table"},
	cmdline.StartEmpty.Placeholder("STATE"), cmdline.StartOver)

// remedy returns the advice for the error.
func (e *misorderError) remedy() phrase.Phrase {
	anyOrder := phrase.Option("order", "arrival")
	if e.areFiles {
		ofFiles := anyOrder.Where("under file").InGo("file.Source.OrderByArrival")
		return phrase.Of("%s; if no key is in several files, %s instead", remedyMisorder, phrase.Set(ofFiles))
	}
	ofTopics := anyOrder.Where("under kafka").InGo("kafka.Source.OrderByArrival")
	return phrase.Of("%s; if the order between partitions does not matter, %s instead", remedyMisorder, phrase.Set(ofTopics))
}

// orderedSources returns the sources on whose order the results of a fill depend. It returns none if the same plan has
// planned all batches, and so has given them the best order that it can.
func (r *run) orderedSources(scope Scope) (all []*plan.Source) {
	hasSynthetic := r.input != nil && r.input.batches() > 0
	if !r.hasBatchesOfOtherPlan && !hasSynthetic {
		return nil
	}
	isComputed := func(exchange string) bool {
		return !r.plan.Skipped[exchange] && !slices.Contains(scope.Corrected, exchange)
	}
	for _, s := range r.plan.Sources {
		aligns := func(t *plan.Transactions) bool { return t.Commits == s.ID || t.Sources[s.ID] != nil }
		if s.Survey == nil || s.Received != nil || slices.Contains(scope.Skipped, s.ID) || slices.ContainsFunc(r.plan.Transactions, aligns) {
			continue
		}
		if s.Flattened && scope.Corrected == nil || slices.ContainsFunc(s.OrderedExchanges, isComputed) {
			all = append(all, s)
		}
	}
	return all
}

// checkOrder examines the ledger up to its present end. It leaves out a source whose order is settled, unless that has
// gained a partition.
func (f *Filler) checkOrder(ctx context.Context) error {
	if f.checked == f.r.last {
		return nil
	}
	f.checked = f.r.last
	for _, s := range f.ordered {
		partitions := len(f.r.outline.starts[s.ID])
		if partitions == f.settled[s.ID] {
			continue
		}
		isSettled, err := f.r.checkOrderOf(ctx, s)
		if wrong, ok := errors.AsType[*misorderError](err); ok {
			cause := phrase.Errorf("the fill depends on the order of the records of %s, but %w", phrase.Source(s.ID), wrong)
			return phrase.NewError(batch.Permanent, batch.CodeConfiguration, "replay", cause, wrong.remedy())
		}
		if err != nil && !isLoss(batch.CodeOf(err)) { // the fill itself reports lost input
			return fmt.Errorf("source %s: %w", s.ID, err)
		}
		if isSettled {
			f.settled[s.ID] = partitions
		}
	}
	return nil
}

// checkOrderOf returns a *misorderError if a source's records are out of order. isSettled says that later batches cannot
// change that for the present partitions.
func (r *run) checkOrderOf(ctx context.Context, s *plan.Source) (isSettled bool, err error) {
	env := plan.Env{Logger: r.o.Logger.With("source", s.ID), Buffer: r.memory.Fetched}
	reader, err := s.Open(env)
	if err != nil {
		return false, err
	}
	defer func() {
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
		defer cancel()
		err = errors.Join(err, reader.Close(closing))
	}()
	_, merges := reader.(emitter.Merging)
	q := emitter.SurveyQuery{SkipsCounts: true}
	if merges { // a dummy position turns off the start policy, so that Oldest is the first record of the log
		q = emitter.SurveyQuery{Oldest: true, Saved: []batch.Position{{Partition: batch.Partition{Source: s.ID}}}}
	}
	all, err := s.Survey(ctx, env, q)
	if err != nil {
		return false, err
	}
	if slices.ContainsFunc(all, func(s emitter.Survey) bool { return s.AnyOrder }) {
		return true, nil
	}
	if merges {
		return checkMovedKeys(ctx, reader, all, r.filledEntries(ctx))
	}
	if files, ok := reader.(fileReader); ok {
		return checkFileOrder(ctx, files, all, r.fileHistory(ctx, s))
	}
	return true, nil
}

// filledEntries yields the entries that a fill runs.
func (r *run) filledEntries(ctx context.Context) iter.Seq2[txstate.Entry, error] {
	entries := r.entries(ctx, r.first, r.last)
	if r.input == nil {
		return entries
	}
	return r.input.withSynthetic(entries)
}
