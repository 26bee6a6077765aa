package plan

// Recombiner combines adjacent deltas of one key after an exchange has sorted them, as a task on a single path does
// before it sends them. Without it, all rows of a busy key would be in memory at once, and each would rewrite the key's
// value. One goroutine uses it at a time.
type Recombiner interface {
	// Begin starts a run of deltas.
	Begin(key []byte)
	// Add adds a copy of a delta, unless that must begin the next run. It always adds the first one.
	Add(delta []byte) (added bool, err error)
	// Bytes returns the size of the run.
	Bytes() int
	// Append ends the run, and appends it as one delta.
	Append(dst []byte) ([]byte, error)
}

// Merging returns a Recombiner that merges all deltas into one.
func Merging(merge MergeFunc) Recombiner { return &merging{merge: merge} }

type merging struct {
	merge MergeFunc
	tree  MergeTree
}

func (m *merging) Begin([]byte)                   { m.tree.Reset(m.merge) }
func (m *merging) Add(delta []byte) (bool, error) { return true, m.tree.Add(delta) }
func (m *merging) Bytes() int                     { return m.tree.Bytes() }

func (m *merging) Append(dst []byte) ([]byte, error) {
	merged, err := m.tree.Result()
	return append(dst, merged...), err
}
