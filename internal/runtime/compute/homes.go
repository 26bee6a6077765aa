package compute

import (
	"github.com/tridentd/tridentd/internal/base/invariant"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Homes returns a function for each state that the slots of a cluster hold. It maps the key of a row to the shard that
// writes the row, which is not always the shard that the key hashes to. The functions accept any bytes, and are safe
// for concurrent use.
func Homes(p *plan.Plan, shards int) map[string]func(key []byte) (shard int) {
	homes := map[string]func([]byte) int{}
	for _, e := range p.Exchanges {
		owners := ownersOf(e)
		for i, st := range [...]*plan.State{e.OwnState(), e.OutputState(), e.IndexState()} {
			if st != nil {
				homes[st.Schema.Name] = func(key []byte) int { return state.ShardOf(owners[i](key), shards) }
			}
		}
		if e.Process() != nil {
			homes[TimersState] = func(key []byte) int { return state.ShardOf(ownerOfTimer(key), shards) }
		}
	}
	for _, c := range p.Copies { // whether or not the store has them
		homes[c.Schema.Name] = func(key []byte) int { return state.ShardOf(key, shards) }
	}
	return homes
}

// An owner maps the key of a row to the key whose shard writes it.
type owner func(key []byte) []byte

// ownersOf returns the owners of an exchange's State, Output and Index.
func ownersOf(e *plan.Exchange) [3]owner {
	itself := func(key []byte) []byte { return key }
	owners := [...]owner{itself, itself, itself}
	if e.Process() == nil {
		return owners
	}
	op := e.NewOperator()
	if _, ok := op.(plan.Nesting); ok {
		owners[0] = func(key []byte) []byte { return ownerOfNested(key, len(e.OwnState().Schema.Key)) }
	}
	if op, ok := op.(plan.Rekeying); ok {
		owners[1] = op.KeyOfOutput
	}
	return owners
}

// afterColumns returns what follows the first n columns of a key; nothing if it has fewer.
func afterColumns(key []byte, n int) (rest []byte) {
	for range n {
		var err error
		if _, key, err = value.DecodeKey(key); err != nil {
			return nil
		}
	}
	return key
}

// ownerOfNested is the owner for a plan.Nesting whose own keys have the given number of columns.
func ownerOfNested(key []byte, columns int) []byte {
	rest := afterColumns(key, columns)
	if len(rest) == 0 || state.IsIndexKey(key) {
		return key
	}
	if next, _, err := value.DecodeKey(rest); err == nil && next.Kind() == value.String {
		rest = afterColumns(rest, 2)
	}
	return key[:len(key)-len(rest)]
}

func ownerOfTimer(row []byte) []byte {
	_, key, _ := decodeTimer(afterColumns(row, 1)) // a malformed key has no row in any shard
	return key
}

// assertHomes checks that a shard of a cluster has written only rows whose home it is.
func (p *Program) assertHomes(e *plan.Exchange, out *shardOutput) {
	if !invariant.Enabled || p.plan.Cluster == nil || e.OwnState() == nil {
		return
	}
	check := func(name string, of owner, key []byte) {
		home := state.ShardOf(of(key), p.Shards)
		invariant.Check(home == out.shard, "shard %d writes key %x of %s, whose home is %d", out.shard, key, name, home)
	}
	owners, name := ownersOf(e), e.OwnState().Schema.Name
	for i, st := range [...]*plan.State{e.OwnState(), e.OutputState(), e.IndexState()} {
		if st != nil && st.Schema.Window != nil { // a slot drops windows only in its own shards
			owners[i] = func(key []byte) []byte { return key }
		}
	}
	for _, w := range out.writes {
		check(name, owners[0], w.Key)
	}
	for _, row := range out.rows {
		check("the output of "+name, owners[1], row.Key)
	}
	for _, node := range out.nodes {
		check(name, owners[0], node.Key)
	}
	for _, t := range out.timers {
		check(TimersState, ownerOfTimer, appendTimer(timersOf(name), 0, t.key))
	}
}
