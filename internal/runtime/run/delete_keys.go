package run

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/deletion"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/pebblestate"
)

// A ledger entry holds the keys of a deletion, so these limit them.
const (
	maxDeletedKeys  = 10_000
	maxDeletedBytes = 512 << 10
)

// ErrNoBatches is the error of DeleteKeys on a standby or a worker, and while a run starts or reloads.
var ErrNoBatches = batch.NewError(batch.Transient, batch.CodeUnavailable, "",
	errors.New("this process does not run the batches at present"), "send the request to the leader or master, once it is ready")

func errBadDeletion(format string, args ...any) error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "", phrase.Errorf(format, args...), "")
}

// DeleteKeys deletes keys from a state or a view in a batch of their own, also during a pause. It returns once that
// batch has committed.
func (s *Supervisor) DeleteKeys(ctx context.Context, name string, d server.KeyDeletion) (result server.DeletedKeys, err error) {
	if len(d.Keys) == 0 || len(d.Keys) > maxDeletedKeys {
		return result, errBadDeletion("%d keys are given: pass from 1 to %d at a time", len(d.Keys), maxDeletedKeys)
	}
	x := s.health.get().term.get().exec
	if x == nil {
		return result, ErrNoBatches
	}
	p := x.RunningPlan()
	if p.Outline.Relation(relname.Canonical(name)) != nil {
		name = relname.Canonical(name)
	}
	target := deletion.Find(p, name)
	if target == nil {
		return result, refuseDeletion(s, p, name)
	}
	keys, absent, err := findKeys(ctx, s, target, name, d.Keys)
	if err != nil {
		return result, err
	}
	result.Absent = absent
	result.Views = slices.DeleteFunc(slices.Clone(target.Serves), func(view string) bool { return view == name })
	if d.DryRun {
		return result, nil
	}
	s.log.Info("keys are deleted on request", "state", name, "keys", len(d.Keys))
	result.Txid, err = x.Delete(ctx, target.Delete(keys))
	return result, err
}

// refuseDeletion returns the error for a name that is no target. The store may have its rows although the plan lacks it.
func refuseDeletion(s *Supervisor, p *plan.Plan, name string) error {
	_, snap, err := s.Read()
	if err != nil {
		return err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	stored, err := snap.Schemas()
	if err != nil {
		return err
	}
	if p.Definition.State(name) != nil || plan.IsEngineState(name) || !definition.Holds(stored)(name) {
		return deletion.Refusal(p, name)
	}
	return errBadDeletion("%s is no longer in the pipeline, but its rows are kept: add it again, or %s",
		phrase.State(name), remedy.Migrate(cmdline.Drop.Set(name)))
}

// findKeys encodes the keys that a user has given for one of the names of a target, and lists those without a row.
func findKeys(
	ctx context.Context, s *Supervisor, target *deletion.Target, name string, given [][]string,
) (keys []string, absent [][]string, _ error) {
	answers, snap, err := s.Read()
	if err != nil {
		return nil, nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	table, err := answers.StoredTable(snap, name)
	if err != nil {
		return nil, nil, err
	}
	order := target.Order(name, table.Schema.Key)
	if order == nil { // a reload has just changed the key
		return nil, nil, ErrNoBatches
	}
	size := 0
	for _, texts := range given {
		meanings, err := encodeKey(ctx, table, texts, order)
		if err != nil {
			return nil, nil, err
		}
		found, err := keysWithRows(ctx, snap, target.Schema.Name, meanings)
		if err != nil {
			return nil, nil, err
		}
		if found == nil {
			absent = append(absent, texts)
			found = meanings
		}
		keys = append(keys, found...)
		size += len(strings.Join(found, ""))
		if size > maxDeletedBytes {
			return nil, nil, errBadDeletion("the keys take more than %d KiB: pass fewer at a time", maxDeletedBytes>>10)
		}
	}
	return keys, absent, nil
}

// encodeKey returns the keys that some texts can mean. There are several only if a column has no fixed type.
func encodeKey(ctx context.Context, table *query.Table, texts []string, order []int) (meanings []string, _ error) {
	if schema := table.Schema; len(texts) != len(schema.Key) {
		return nil, errBadDeletion("key %q: pass one value for each key column of %s: %s",
			texts, phrase.State(schema.Name), strings.Join(deletion.ColumnNames(schema.Key), ", "))
	}
	all, err := table.KeysToDelete(ctx, texts)
	for _, key := range all {
		meanings = append(meanings, deletion.Reorder(string(key), order))
	}
	return meanings, err
}

func keysWithRows(ctx context.Context, snap *pebblestate.Snapshot, state string, keys []string) (found []string, _ error) {
	for _, key := range keys {
		_, exists, err := snap.Get(ctx, state, []byte(key))
		if err != nil {
			return nil, err
		}
		if exists {
			found = append(found, key)
		}
	}
	return found, nil
}

// errAwaitsMigration keeps a run with Config.OnlyDeletes from changing the pipeline as a side effect.
func errAwaitsMigration() error {
	return batch.NewError(batch.Permanent, batch.CodePlanChanged, "open",
		errors.New("the pipeline has changed, and its store has not been migrated yet"), "run or migrate it first, and then delete the keys")
}
