package plan

// This file lists the optional interfaces of an Operator. The first group describes it to users and readers.

// RetentionDescriber is an Operator that tells the command validate how long it keeps rows.
type RetentionDescriber interface {
	// DescribeRetention returns a phrase for Process.State and one for Process.Output. The second is empty if there is
	// no output, or if the windows of the output decide.
	DescribeRetention() (state, output string)
}

// Growing is an Operator whose state can grow without bound.
type Growing interface {
	// Grows says what the state grows with, or returns "" if it is bounded. keyed is false if it has only one key.
	Grows(keyed bool) string
}

// GrowsWithKeys is what Growing.Grows returns for a state that has a bounded entry for each key and never drops it.
func GrowsWithKeys(keyed bool) string {
	if keyed {
		return "grows with the number of keys"
	}
	return ""
}

// Waiting is an Operator that holds results back until its clock advances. A bounded run reports them, or drains them.
type Waiting interface {
	// WaitsWith names what the operator holds back, in the singular, or returns "" if it holds nothing back.
	WaitsWith() string
	// Waits returns how many of those a key's value holds, and the time at which the last of them is released.
	Waits(value []byte) (count, until int64, err error)
}

// Buffering is a Waiting operator that also holds its input back. A drain releases that input first, because it can add
// to what the operator waits with.
type Buffering interface {
	Waiting
	// Buffer describes the input that waits in the operator's values.
	Buffer() Waiting
}

// Enumerating is an Operator whose current results can be computed from its state, for readers and migrations.
type Enumerating interface {
	// Results emits the current results of a key, as Key has emitted them. It changes nothing, and uses only Index,
	// Shared and Emit of c. value is nil if Process.IndexOnly is set.
	Results(c *KeyContext, key, value []byte) error
}

// The second group describes how the operator's rows are stored. Every row of an exchange's states is written by one
// shard, its home, which a cluster must be able to compute from the row's key: see compute.Homes. By default, a row of
// Process.State or Process.Output has the exchange's key. The key of a row of an index names its shard.

// Rekeying is an Operator whose output rows have other keys than the exchange.
type Rekeying interface {
	// KeyOfOutput returns the exchange's key for which the operator writes the row of Process.Output with the given
	// key.
	KeyOfOutput(key []byte) []byte
}

// Nesting is an Operator that keeps additional rows, called nodes, in Process.State. After the columns of the state's
// schema, the key of a node has either a number, or a string and a number. In the first case its home is that of the
// key before the number. In the second, its home is the shard of everything up to and including the number, and more
// columns may follow.
type Nesting interface {
	// Nesting marks the type.
	Nesting()
}

// Pageable is an Operator whose keys the executor may store in pages while they have timers (see package paging). Such
// keys have no rows of their own, so no other stage may read the operator's state.
type Pageable interface {
	Operator
	// SetsTimers reports whether new keys can get timers under the operator's settings.
	SetsTimers() bool
}

// Segmenting is an Operator that itself stores the rows of many keys together, as nodes with one timer for each shard.
// In each shard, BeginShard precedes the calls of Key, and EndShard follows them.
type Segmenting interface {
	Operator
	// BeginShard returns the key of the shard's timer, whose home is the shard, and when it fires. Key is not called
	// for that key.
	BeginShard(c *KeyContext, load ShardLoad) (timer []byte, wake int64, err error)
	// EndShard returns when the shard's timer fires next.
	EndShard(c *KeyContext) (wake int64)
}

// ShardLoad describes the work that a batch has for one shard.
type ShardLoad struct {
	// Shards is the number of shards of the pipeline.
	Shards int
	// Deltas is the number of deltas for this shard.
	Deltas int
	// Horizon is where the operator's clock is expected to be a few dozen batches later.
	Horizon int64
}

// HoldsHistory reports whether the state of the exchange holds the versions of a table.
func (e *Exchange) HoldsHistory() bool {
	if e.OwnState().AsOf == nil {
		return false
	}
	_, isLookup := e.NewOperator().(Waiting)
	return !isLookup
}
