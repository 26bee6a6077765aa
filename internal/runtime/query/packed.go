package query

import (
	"bytes"
	"context"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/paging"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// This file deals with the states of operators, in which a row need not be that of one key (internal/op/README.md).

// indexedRoles lists the roles of the states that may have segments, or the rows of an index.
var indexedRoles = []plan.Role{plan.RoleOpen, plan.RoleIndex, plan.RoleJoin, plan.RoleViewIndex, plan.RoleTimers, plan.RoleSlides}

// CheckListable fails if a state has segments or rows of an index, so that Table.Scan would not show which keys it has.
func CheckListable(ctx context.Context, snap *pebblestate.Snapshot, s state.Schema) error {
	if s.Kind != "opaque" {
		return nil
	}
	roles, err := rolesIn(pebblestate.StoreOf(snap), s)
	if err != nil || !slices.Contains(indexedRoles, roles[s.Name].Role) {
		return err
	}
	var segments []byte
	for range s.Key {
		segments = value.AppendKeyNull(segments)
	}
	segments = value.AppendKeyString(segments, "segments")
	for row, err := range snap.Scan(ctx, s.Name, segments, enc.PrefixEnd(segments)) {
		if err != nil {
			return err
		}
		if len(row.Key) > len(segments) {
			return errUnlistable(s)
		}
	}
	for shard := range snap.Shards() {
		for row, err := range snap.ScanShard(ctx, s.Name, shard, index.AppendPart(nil, shard, 0), nil) {
			if err != nil {
				return err
			}
			if !index.IsPageKey(row.Key) {
				return errUnlistable(s)
			}
			break // pages are the last part
		}
	}
	return nil
}

// ChangesPages reports whether any of the written keys of a state belongs to its pages. Those do not say which of the
// operator's keys have changed.
func ChangesPages(s *state.Schema, written [][]byte) bool {
	return slices.ContainsFunc(written, func(key []byte) bool { return paging.IsPacked(s, key) })
}

// checkOwnRow fails if a key may be in a page, so that it has no row and no writes of its own.
func checkOwnRow(ctx context.Context, snap *pebblestate.Snapshot, s state.Schema, key []byte) error {
	if s.Kind != "opaque" {
		return nil
	}
	isPaged, err := paging.Reader{Snapshot: snap, Schema: &s}.SharesRows(ctx, key)
	if isPaged {
		return errUnlistable(s)
	}
	return err
}

func errUnlistable(s state.Schema) error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "query",
		phrase.Errorf("%s is an operator's internal buffer, and its rows cannot be listed by key", phrase.State(s.Name)),
		"query a state that holds the results, or send the operator's input to a sink")
}

// pagedRoles lists the roles that the state of a plan.Pageable can have. In an opaque state with another role, a key may
// have more columns than the schema, and so look like that of a run.
var pagedRoles = []plan.Role{
	plan.RoleNamed, plan.RoleOperator, plan.RoleJoin, plan.RoleStep, plan.RoleOpen, plan.RoleSeen, plan.RoleTimers,
	plan.RoleSlides, plan.RoleSpans,
}

// mayHavePages reports whether t can be the state of a plan.Pageable.
func (t *Table) mayHavePages() (bool, error) {
	if t.Schema.Kind != "opaque" || t.Stream != nil || t.SQL != nil {
		return false, nil
	}
	roles, err := rolesIn(pebblestate.StoreOf(t.snap), t.Schema)
	return slices.Contains(pagedRoles, roles[t.Schema.Name].Role), err
}

// scanPaged is Scan for a state that may have pages.
func (t *Table) scanPaged(ctx context.Context, span Span) paging.Rows {
	var onlyKey []byte
	key, isWhole := leadingColumns(span.From, len(t.Schema.Key))
	if isWhole && len(key) > 0 && bytes.Equal(span.To, enc.PrefixEnd(key)) {
		onlyKey = key
	}
	return paging.Reader{Snapshot: t.snap, Schema: &t.Schema}.Rows(ctx, state.Span(span), onlyKey)
}
