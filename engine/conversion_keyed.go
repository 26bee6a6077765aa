package engine

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// ConvertKeyed is like [Convert], but f also gets the key, and deletes it by returning false:
//
//	engine.ConvertKeyed("accounts", func(id string, old Account) (Account, bool, error) {
//		return old, !strings.HasPrefix(id, "test-"), nil
//	})
//
// The state must be that of [Latest], [LatestEntries], [PartitionPersist], an updater, or an [Aggregate] without windows.
// A deleted key loses its maps, timers, waiting records and earlier versions too. Only its current row decides that,
// so f must keep the other values of the keys that stay. f may be called several times for a row.
//
// A key of an updater can have entries, timers or waiting records without a value. f then gets the zero value, as
// [Keyed.Value] returns it. If f keeps such a key, it still has no value.
//
// For a [KeyedMap], pass TABLE.MAP as the state. K is then a struct with the columns of the updater's key, followed by
// those of the entry's key, and false deletes only that entry.
//
// Nothing is emitted for a deleted row, so sinks keep it. To delete it there too, use admin.DeleteKeys.
func ConvertKeyed[K comparable, Old, New any](state string, f func(key K, old Old) (converted New, keep bool, err error)) Conversion {
	keys, _ := value.KeyOf[K]() // checkKey accepts only the key type of a valid state
	call := func(row *convertedRow, old any) (any, error) {
		key, err := keys.Decode(row.key)
		if err != nil {
			return nil, err
		}
		converted, keep, err := f(key, *old.(*Old))
		if err == nil && !keep {
			row.deleted = true
			err = plan.ErrRowDeleted
		}
		return &converted, err
	}
	c := Conversion{state: state, key: reflect.TypeFor[K](), from: reflect.TypeFor[Old](), to: reflect.TypeFor[New](), call: call}
	if keys != nil {
		c.keyColumns = keys.Columns()
	}
	return c
}

// convertedRow is the row whose values a migration is converting.
type convertedRow struct {
	key     []byte
	deleted bool // a function has returned false
}

// keyedSchema returns the schema of a state that ConvertKeyed can convert, or nil.
func (p *Pipeline) keyedSchema(name string) *state.Schema {
	if i := slices.IndexFunc(p.persists, func(q *plan.Persist) bool { return q.Schema.Name == name }); i >= 0 {
		return &p.persists[i].Schema
	}
	holdsRows := func(e *plan.Exchange) bool { return e.Deletable != nil && e.Deletable.State == name && !e.Helper }
	i := slices.IndexFunc(p.exchanges, holdsRows)
	isCaptured := p.roles().Is(plan.RoleMoves.Of(name), plan.RoleMoves) // it also stores rows that are between two keys
	if i < 0 || isCaptured {
		return nil
	}
	return &p.exchanges[i].Rows().Schema
}

// checkKey returns an error if the function takes a key that its state cannot pass.
func (c Conversion) checkKey(p *Pipeline) error {
	if c.key == nil {
		return nil
	}
	if m := p.storedMap(c.state); m != nil {
		return m.checkKey(c)
	}
	if p.keyedSchema(c.state) == nil {
		return errors.New("ConvertKeyed needs a state of Latest, LatestEntries, PartitionPersist, an updater, " +
			"or an Aggregate without windows; use Convert instead")
	}
	if stored := p.storedIn(c.state).named(storedKey); stored.codec.Go != c.key {
		return fmt.Errorf("the function takes the key %s, but the state has %s", c.key, stored.GoName)
	}
	if len(c.keyColumns) != len(p.keyedSchema(c.state).Key) {
		return errors.New("ConvertKeyed cannot pass the windows of an updater; use Convert instead")
	}
	return nil
}

// takesKeys reports whether a function of ConvertKeyed applies.
func (r reshaping) takesKeys() bool {
	for _, how := range r.types { // order: any one decides
		if r.takesKey(how) {
			return true
		}
	}
	return false
}

func (r reshaping) takesKey(how plan.Reshaping) bool {
	return how.Conversion >= 0 && r.conversions[how.Conversion].key != nil
}

// keyedRewrite passes the key of each row to the conversions of a state, and deletes keys from it and its companions.
type keyedRewrite struct {
	row        *convertedRow
	keyColumns int
	current    plan.RewriteRow // for the state itself
	ofValues   *Conversion     // nil unless a function of ConvertKeyed takes the state's own values
}

// withKeys wraps the functions that rewrite a state.
func (r reshaping) withKeys(plain rewriters, keyColumns int) rewriters {
	k := keyedRewrite{row: r.row, keyColumns: keyColumns, current: plain[plan.RoleNamed]}
	if how, changes := r.types[storedValue]; changes && r.takesKey(how) {
		k.ofValues = &r.conversions[how.Conversion]
	}
	all := rewriters{plan.RoleNamed: k.rewriteCurrent}
	for _, role := range []plan.Role{plan.RoleTTL, plan.RoleHistory, plan.RoleIndex, plan.RoleTimers, plan.RoleAlarm} {
		all[role] = func(row plan.StoredRow) ([]byte, error) { return k.rewriteCompanion(role, row, plain[role]) }
	}
	return all
}

func (k keyedRewrite) rewriteCurrent(row plan.StoredRow) ([]byte, error) {
	*k.row = convertedRow{key: row.Key}
	rewritten, err := k.current(row)
	if k.row.deleted {
		return nil, plan.ErrRowDeleted
	}
	return rewritten, err
}

// checkWithoutValue returns plan.ErrRowDeleted if the function deletes a key of an updater that has no value.
func (k keyedRewrite) checkWithoutValue(key []byte) error {
	if k.ofValues == nil {
		return nil
	}
	call := func() (err error) {
		defer recoverInto(&err)
		_, err = k.ofValues.call(&convertedRow{key: key}, reflect.New(k.ofValues.from).Interface())
		return err
	}
	err := call()
	if err == nil || errors.Is(err, plan.ErrRowDeleted) {
		return err
	}
	return batch.NewError(batch.Permanent, batch.CodeUserError, "migrate",
		fmt.Errorf("the key %s has entries, timers or waiting records, but no value: %w", value.KeyText(key), err),
		"let the function of ConvertKeyed accept the zero value, which it gets for such a key; the store is unchanged")
}

// rewriteCompanion rewrites or deletes a row of a companion. rewrite is nil if it has no values that change.
func (k keyedRewrite) rewriteCompanion(role plan.Role, row plan.StoredRow, rewrite plan.RewriteRow) ([]byte, error) {
	key, err := k.ownerKey(row.Key)
	if err != nil {
		return nil, err
	}
	current, exists, err := row.GetOwner(key)
	switch {
	case err != nil:
		return nil, err
	case exists:
		_, err = k.rewriteCurrent(plan.StoredRow{Key: key, Value: current})
	case role == plan.RoleTimers || role == plan.RoleAlarm:
		err = k.checkWithoutValue(key)
	}
	if err != nil || rewrite == nil {
		return row.Value, err
	}
	*k.row = convertedRow{key: key}
	rewritten, err := rewrite(row)
	if k.row.deleted {
		return nil, batch.NewError(batch.Permanent, batch.CodeUserError, "migrate",
			errors.New("the function deletes an earlier version or a waiting record, but not a current row of that key"),
			"convert such values, or first delete the key with admin.DeleteKeys; the store is unchanged")
	}
	return rewritten, err
}

// ownerKey returns the key of the state to which a row of a companion belongs.
func (k keyedRewrite) ownerKey(key []byte) (_ []byte, err error) {
	if state.IsIndexKey(key) {
		key = key[len(index.AppendPart(nil, 0, 0)):]
	}
	rest := key
	for i := 0; i < k.keyColumns && err == nil; i++ {
		_, rest, err = value.ViewKey(rest)
	}
	return bytes.TrimSuffix(key, rest), err
}
