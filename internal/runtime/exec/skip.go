package exec

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// A user can name records that a run must skip. The batch that reads such a record lists it in its ledger entry, so
// replays, fills and the slots of a cluster need no such setting.

// Skip is a request to skip one record.
type Skip struct {
	partition string // as batch.Partition prints it; names may contain its separators, so it is compared as a whole
	offset    int64
}

func (s Skip) String() string { return fmt.Sprintf("%s@%d", s.partition, s.offset) }

func skipOf(at txstate.Location) Skip { return Skip{at.Partition.String(), at.Offset} }

var skipSyntax = regexp.MustCompile(`^(.+/.+-\d+)@(\d{1,18})$`)

// ParseSkips reads the locations of records, each of the form SOURCE/TOPIC-PARTITION@OFFSET.
func ParseSkips(p *plan.Plan, locations []string) (all []Skip, _ error) {
	for _, text := range locations {
		refuse := func(why string) error {
			return batch.NewError(batch.Permanent, batch.CodeConfiguration, "", fmt.Errorf("cannot skip %q: %s", text, why),
				"copy the location from the advice of the error that has stopped the pipeline")
		}
		match := skipSyntax.FindStringSubmatch(text)
		source := slices.IndexFunc(p.Sources, func(s *plan.Source) bool { return strings.HasPrefix(text, s.ID+"/") })
		switch {
		case match == nil:
			return nil, refuse("expected SOURCE/TOPIC-PARTITION@OFFSET, such as orders/orders-3@1200")
		case source < 0:
			return nil, refuse("the pipeline has no such source")
		case p.Sources[source].Received != nil:
			return nil, refuse("the copy of a database's table needs all its changes")
		}
		offset, _ := strconv.ParseInt(match[2], 10, 64) // 18 digits always fit
		all = append(all, Skip{match[1], offset})
	}
	return all, nil
}

// skipsIn returns the records in some ranges that the user has asked to skip.
func (e *env) skipsIn(ranges []batch.Range) (all []txstate.Location) {
	for _, s := range e.cfg.Skips {
		for _, r := range ranges {
			if r.Start <= s.offset && s.offset < r.End && r.Partition.String() == s.partition {
				all = append(all, txstate.Location{Partition: r.Partition, Offset: s.offset})
			}
		}
	}
	return all
}

// chooseSkipped returns txstate.Entry.Skipped for a batch that is not recorded.
func (p *planner) chooseSkipped(b *batch.Batch) []txstate.Location {
	if len(p.cfg.Skips) == 0 {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	all := append(p.skipsIn(b.Ranges), p.waitingSkips[b.Txid]...)
	sorting.Sort(all, func(a, b txstate.Location) int {
		return cmp.Or(a.Partition.Compare(b.Partition), cmp.Compare(a.Offset, b.Offset))
	})
	return slices.Compact(all)
}

// checkSkipped refuses a recorded batch that would process a record which the user has asked to skip.
func (p *planner) checkSkipped(b *batch.Batch, recorded []txstate.Location) error {
	for _, at := range p.skipsIn(b.Ranges) {
		if !slices.Contains(recorded, at) {
			return phrase.NewError(batch.Permanent, batch.CodeConfiguration, "plan",
				errors.New("the record cannot be skipped, because its batch is recorded and is retried unchanged"),
				phrase.Of("first drop the batch %s", cmdline.Abandon.By())).At(at.Partition, at.Offset)
		}
	}
	return nil
}

// skippable returns the bad record that has stopped a batch, if a Skip would help.
func (x *Executor) skippable(f *flight, failure error) (at txstate.Location, ok bool) {
	e, ok := errors.AsType[*batch.Error](failure)
	if !ok || f.fixed || e.Kind != batch.Permanent || e.Code != batch.CodeBadRecord || e.Op == "read" || e.Offset < 0 {
		return at, false
	}
	at = txstate.Location{Partition: e.Partition, Offset: e.Offset}
	source, listed := x.program.SourceAt[e.Partition.Source]
	if !listed || e.Partition.Topic == "" || x.plan.Sources[source].Received != nil || slices.Contains(f.job.Skipped, at) {
		return at, false
	}
	reads := func(r batch.Range) bool { return r.Partition == at.Partition && r.Start <= at.Offset }
	isUpdater := func(e *plan.Exchange) bool { return e.OwnState() != nil && e.OwnState().UserTimers }
	return at, slices.ContainsFunc(f.job.Ranges, reads) || slices.ContainsFunc(x.plan.Exchanges, isUpdater)
}

// skipWaiting handles a record that an earlier batch has read, and that has waited in an updater. Only its failure shows
// which batch must skip it. skipWaiting reports whether the next attempt of this one will.
func (x *Executor) skipWaiting(f *flight, failure error) bool {
	at, ok := x.skippable(f, failure)
	if !ok || !slices.Contains(x.cfg.Skips, skipOf(at)) {
		return false
	}
	p := x.planner
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waitingSkips[f.job.Txid] = append(p.waitingSkips[f.job.Txid], at)
	return true
}

// adviseSkip adds the command that skips a bad record to the error that it has caused. The command repeats the skips of
// the batch, which has not committed.
func (x *Executor) adviseSkip(f *flight, failure error) error {
	e, isPlain := failure.(*batch.Error) //nolint:errorlint // a wrapper would be lost
	at, ok := x.skippable(f, failure)
	if !ok || !isPlain {
		return failure
	}
	command := cmdline.Run
	for _, skipped := range append(slices.Clip(f.job.Skipped), at) {
		command = command.With(cmdline.SkipRecord.Set(skipOf(skipped)))
	}
	return x.plan.Speller().BatchError(phrase.AdviseAlso(e, phrase.Of("to skip only this record, %s", command.Run())))
}
