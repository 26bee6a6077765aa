package upgrade

import (
	"bytes"
	"context"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/op/join"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// valueSteps concern the keys of joins, lookups and deduplications. The first must precede the steps that compare paths.
var valueSteps = []step{
	{name: "equal-nulls", version: txstate.Semantics10, examine: markEqualNulls, cause: "did not record that null equals null"},
	{name: "null-keys", version: txstate.Semantics10, examine: equatedNulls, cause: "took null keys for equal"},
	{
		name: "dedup-rejected", version: txstate.Semantics10, examine: rememberedRejected,
		cause: "remembered the keys of rejected records, and may have dropped their corrections as duplicates",
	},
}

// nullsEqual is the setting that keeps the earlier meaning of null keys.
var nullsEqual = phrase.Option("nulls", "equal").InSQL("dedup.nulls").InGo("NullsEqual")

// markEqualNulls records in the stored definition that null has equalled null, wherever the pipeline asks for that. Adding
// the setting is then no edit.
func markEqualNulls(_ context.Context, s *Store) (Finding, error) {
	was, is := s.Definition, s.planned()
	was.States = slices.Clone(was.States)
	for i := range was.States {
		stored := &was.States[i]
		if described := s.Plan.Definition.State(stored.Schema.Name); described != nil { // it also has the optional copies
			stored.Paths = withMarks(stored.Paths, described.Paths)
		}
		now := is.State(stored.Schema.Name)
		isStated := now != nil && slices.Contains(now.Settings, plan.NullsEqualSetting)
		if isStated && stored.Settings != nil && !slices.Contains(stored.Settings, plan.NullsEqualSetting) {
			stored.Settings = append(slices.Clip(stored.Settings), plan.NullsEqualSetting)
		}
	}
	was.Sources = slices.Clone(was.Sources)
	for i := range was.Sources {
		stored := &was.Sources[i]
		at := slices.IndexFunc(is.Sources, func(p plan.Part) bool { return p.Name == stored.Name })
		if at < 0 {
			continue
		}
		stored.Settings = slices.Clone(stored.Settings)
		for n, setting := range stored.Settings {
			if marked := setting.Value + plan.NullsEqualMark; is.Sources[at].Setting(setting.Name) == marked {
				stored.Settings[n].Value = marked
			}
		}
	}
	return Finding{}, nil
}

// withMarks replaces each stored path by a planned one that differs at most in plan.NullsEqualMark.
func withMarks(stored, planned []plan.Path) []plan.Path {
	isSameStep := func(a, b string) bool {
		return strings.ReplaceAll(a, plan.NullsEqualMark, "") == strings.ReplaceAll(b, plan.NullsEqualMark, "")
	}
	stored = slices.Clone(stored)
	planned = slices.Clone(planned)
	for i, was := range stored {
		isSame := func(is plan.Path) bool {
			return is.Source == was.Source && slices.EqualFunc(was.Steps, is.Steps, isSameStep)
		}
		if at := slices.IndexFunc(planned, isSame); at >= 0 {
			stored[i] = planned[at]
			planned = slices.Delete(planned, at, at+1)
		}
	}
	return stored
}

// equatedNulls finds the results of operators that have had null keys, or may have had some that they have forgotten.
func equatedNulls(ctx context.Context, s *Store) (found Finding, _ error) {
	snap, err := s.DB.Snapshot()
	if err != nil {
		return found, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	search := nullSearch{Store: s, snap: snap}
	for _, e := range s.Plan.Exchanges {
		if e.NullKeys.Rule != plan.NullsDistinct || !e.NullKeys.Occur {
			continue
		}
		states, err := search.affectedBy(ctx, e)
		if err != nil {
			return found, err
		}
		found.States = append(found.States, states...)
	}
	found.States = slices.Compact(slices.Sorted(slices.Values(found.States)))
	found.Cause = phrase.Of("took null keys for equal, as %s still does", nullsEqual).Spell(s.Plan.Speller())
	return found, nil
}

// nullSearch looks for null keys in the rows of a store.
type nullSearch struct {
	*Store
	snap *pebblestate.Snapshot
}

// affectedBy returns the stored states that may be wrong because an exchange has taken null keys for equal.
func (s nullSearch) affectedBy(ctx context.Context, e *plan.Exchange) ([]string, error) {
	if lookup, ok := e.Kind.(*plan.Lookup); ok {
		hasNull, err := anyKey(ctx, s.snap, lookup.State, plan.HasNull)
		if !hasNull {
			return nil, err
		}
		return s.readersOf(lookup.State), nil
	}
	own := e.OwnState()
	if own == nil || own.AsOf != nil || s.Definition.State(own.Schema.Name) == nil { // it has left no trace
		return nil, nil
	}
	isAffected, err := s.mayHaveEquated(ctx, e)
	if !isAffected {
		return nil, err
	}
	return []string{s.Plan.Roles().Owner(own.Schema.Name)}, nil
}

// mayHaveEquated tests a join or a deduplication. If it never retracts its results, they outlast the keys that expire.
// Such a join always counts. A deduplication counts if its input has null keys, which its expired keys cannot show.
func (s nullSearch) mayHaveEquated(ctx context.Context, e *plan.Exchange) (bool, error) {
	own := e.OwnState()
	op := e.NewOperator()
	if j, ok := op.(*join.Unbounded); ok {
		pairsStay := j.Pairs && j.Outer == [2]bool{} && !slices.Contains(own.Schema.Values, updating.Column)
		if j.TTL > 0 && pairsStay {
			return true, nil
		}
		return s.hasNullsOnBothSides(ctx, e)
	}
	if join.IsInterval(op) {
		return true, nil
	}
	if hasNulls, err := s.hasDeduplicatedNulls(ctx, own); hasNulls || err != nil {
		return hasNulls, err
	}
	timed, ok := op.(plan.Pageable)
	forgets := ok && timed.SetsTimers() && !own.RetractsByNullRule
	return forgets && s.samplesNullKey(ctx, own), ctx.Err()
}

// samplesNullKey reports whether the sample of a source before a deduplication has a record whose whole key is null.
func (s nullSearch) samplesNullKey(ctx context.Context, own *plan.State) bool {
	sources := plan.SourcesOf(s.Definition.State(own.Schema.Name).Paths)
	for _, source := range s.Plan.Sources {
		key := plan.Fields{Used: slices.DeleteFunc(slices.Clone(source.Fields.Used), func(f plan.UsedField) bool {
			return !slices.ContainsFunc(own.Schema.Key, func(c state.Column) bool { return c.Name == f.Path })
		})}
		if !slices.Contains(sources, source.ID) || len(key.Used) < len(own.Schema.Key) { // a computed key is not sampled
			continue
		}
		hasValue := func(r reading) bool { return len(r.values) != 1 || r.values[0] != "" } // an empty cell of CSV can be null
		lacksKey := func(record object) bool {
			return record != nil && !slices.ContainsFunc(readingsOf(record, &key), hasValue)
		}
		if slices.ContainsFunc(s.sampleOf(ctx, source), lacksKey) {
			return true
		}
	}
	return false
}

func (s nullSearch) hasNullsOnBothSides(ctx context.Context, e *plan.Exchange) (bool, error) {
	columns := len(e.OwnState().Schema.Key)
	var sides [2]bool
	completesBoth := func(key []byte) bool {
		if !state.IsIndexKey(key) { // format version 1 has kept both sides under one key
			return startsWithNull(key, columns)
		}
		if part := key[indexPartAt]; int(part) < len(sides) && !sides[part] {
			sides[part] = startsWithNull(key[indexPartAt+1:], columns)
		}
		return sides[0] && sides[1]
	}
	return anyKey(ctx, s.snap, e.IndexState().Schema.Name, completesBoth)
}

// indexPartAt is the position of the part in a key of package index. Parts 0 and 1 of a join have the rows of its sides.
const indexPartAt = 3

// startsWithNull reports whether one of the first columns of a key is null.
func startsWithNull(key []byte, columns int) bool {
	for range columns {
		v, rest, err := value.ViewKey(key)
		if err != nil || v.IsNull() {
			return err == nil
		}
		key = rest
	}
	return false
}

// hasDeduplicatedNulls reports whether a deduplication has the key that is all null. One that keeps the last rows need not
// store its keys, but the copies of its results have them.
func (s nullSearch) hasDeduplicatedNulls(ctx context.Context, own *plan.State) (bool, error) {
	name := own.Schema.Name
	nullKey := bytes.Repeat(value.AppendKeyNull(nil), len(own.Schema.Key))
	isFound, err := s.hasKey(ctx, name, nullKey)
	for _, c := range s.Plan.Copies {
		if !slices.Contains(c.Producers, name) {
			continue
		}
		for position := 0; position < len(c.Producers) && !isFound && err == nil; position++ {
			identity := append(binary.AppendUvarint(nil, uint64(position)), nullKey...)
			isFound, err = s.hasKey(ctx, c.Schema.Name, value.AppendKeyBytes(nil, identity))
		}
	}
	return isFound, err
}

// readersOf returns the stored states that depend on a lookup in a state.
func (s nullSearch) readersOf(lookedUp string) (states []string) {
	isLookup := func(step string) bool {
		l, ok := plantext.ParseLookup(step)
		return ok && l.State == lookedUp && !strings.Contains(step, plan.NullsEqualMark)
	}
	hasLookup := func(path plan.Path) bool { return slices.ContainsFunc(path.Steps, isLookup) }
	for _, stored := range s.Definition.States {
		if slices.ContainsFunc(stored.Paths, hasLookup) {
			states = append(states, s.Definition.Roles.Owner(stored.Schema.Name))
		}
	}
	return states
}

func (s nullSearch) hasKey(ctx context.Context, name string, key []byte) (bool, error) {
	if _, exists := s.snap.Schema(name); !exists {
		return false, nil
	}
	if err := checkLocal(s.snap, name); err != nil {
		return false, err
	}
	_, isFound, err := s.snap.Get(ctx, name, key)
	return isFound, err
}

// decodeStep is the step of the records that are rejected before they reach any operator.
const decodeStep = "decode"

// rememberedRejected finds the deduplications of streams in SQL that have passed a record which a query has rejected.
func rememberedRejected(ctx context.Context, s *Store) (found Finding, _ error) {
	if !s.Plan.InSQL {
		return found, nil
	}
	for _, e := range s.Plan.Exchanges {
		if e.NullKeys.Rule == plan.NullsByOperator { // only the deduplication of a stream has a rule
			continue
		}
		stored := s.Definition.State(e.OwnState().Schema.Name)
		if stored == nil {
			continue
		}
		sources := plan.SourcesOf(stored.Paths)
		hasRejected, err := s.hasRejection(ctx, func(r *compute.Rejection) bool {
			return r.Kind() == plan.RejectBad && r.Step() != decodeStep && slices.Contains(sources, r.Source)
		})
		if err != nil {
			return found, err
		}
		if hasRejected {
			found.States = append(found.States, stored.Schema.Name)
		}
	}
	return found, nil
}
