package replica

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Table describes the copy of a database's table.
type Table struct {
	// Name is the name of the state that holds the table's rows.
	Name string
	// Slot is the index of its own exchange, which is the second of the two that Install returns.
	Slot int
	// Key and Values are the columns of the state. A column may be in both. Key is empty if the database's table has no
	// key. The state's key is then the hash of a row and the number of its copy, as in package cdc.
	Key, Values []Column
	// KeepsUnfit makes the table store a value that its column's Parser refuses, instead of stopping the run. Only what
	// reads that value then fails: see Column.NewUnlimited and value.UnfitError.
	KeepsUnfit bool
	// Check, if set, gets the encoded key and row of each record that has a whole row. An error makes the record bad.
	Check func(key, row []byte) error
}

// Column is a column of the database's table.
type Column struct {
	Name string
	Type receiver.Declared
	// NewParser returns the Parser for one task. Its values may refer to mem.
	NewParser func(mem *vec.Arena) Parser
	// NewUnlimited, if set, returns nil or a Parser that ignores the limits of the type, such as the length of a varchar
	// or the labels of an enum. Under Table.KeepsUnfit, a value that only exceeds those is stored like any other, because
	// each query checks them again. So the stored rows stay right, and old batches replay alike, when a limit is raised.
	NewUnlimited func(mem *vec.Arena) Parser
}

// Parser converts the text of a value, which is not null.
type Parser = func(text []byte) (value.Value, error)

// LoadSchema returns the schema of the state that says whether a table has been loaded.
func LoadSchema(table string) state.Schema {
	return state.Schema{Name: plan.RoleLoad.Of(table), Kind: "opaque"}
}

// Install makes e, which is a plan.Table, take the deltas of the table's source task. It returns the table's exchanges,
// which must be consecutive in the plan. e is the last of them.
func (t *Table) Install(e *plan.Exchange) []*plan.Exchange {
	rows := e.OwnState()
	e.Kind = &plan.Process{
		State: &plan.State{Schema: LoadSchema(t.Name)}, Output: rows, Changes: plan.AsArrived, IndexOnly: true,
		NewOperator: func() plan.Operator { return &operator{table: t, rows: rows} },
	}
	first := plan.NewExchange(e.Name+".fetch", nil)
	first.Kind, first.Next = &plan.Shuffle{Previews: t.Slot}, func() plan.StageTask { return &fetcher{table: t} }
	if len(t.Key) == 0 {
		first = plan.NewExchange(e.Name+".count", mergeCounts)
		first.Next = func() plan.StageTask { return &counter{table: t} }
	}
	first.Helper = true
	return []*plan.Exchange{first, e}
}

// Describe gives the table's source its task, and a new plan.Received with the table's state and columns.
func (t *Table) Describe(src *plan.Source) {
	received := *src.Received
	received.State = t.Name
	received.Table.Key = namesOf(t.Key)
	received.Table.Columns = t.columns()
	received.Table.CheckValue = t.checkValue
	received.Table.KeepsUnfit = t.KeepsUnfit
	received.Table.LossRecord = lossRecord
	received.Table.NewRangeFilter = t.newRangeFilter
	received.NewComparison = t.newComparison
	received.Table.Types = map[string]receiver.Declared{}
	for _, c := range slices.Concat(t.Key, t.Values) {
		received.Table.Types[c.Name] = c.Type
	}
	src.Received, src.NewTask = &received, func() plan.Task { return newTask(t) }
}

// checkValue implements receiver.Table.CheckValue.
func (t *Table) checkValue(column string, text []byte) error {
	all := slices.Concat(t.Key, t.Values)
	i := slices.IndexFunc(all, func(c Column) bool { return c.Name == column })
	_, err := all[i].NewParser(new(vec.Arena))(text)
	return err
}

// columns lists the names of all columns, each once.
func (t *Table) columns() []string {
	all := namesOf(t.Key)
	for _, c := range t.Values {
		if !slices.Contains(all, c.Name) {
			all = append(all, c.Name)
		}
	}
	return all
}

func namesOf(columns []Column) (names []string) {
	for _, c := range columns {
		names = append(names, c.Name)
	}
	return names
}

// Getter reads a row of a state, like pebblestate.Snapshot.Get.
type Getter = func(ctx context.Context, state string, key []byte) ([]byte, bool, error)

// Unloaded returns the columns of a source that its stored table has not been loaded with. loaded is false if the table
// has never been loaded at all.
func Unloaded(ctx context.Context, get Getter, source *plan.Received) (columns []string, loaded bool, err error) {
	row, loaded, err := get(ctx, plan.RoleLoad.Of(source.State), []byte{})
	if err != nil || !loaded {
		return source.Table.Columns, false, err
	}
	r := enc.NewReader(row)
	has := enc.ReadList(r, (*enc.Reader).String)
	for _, name := range source.Table.Columns {
		if !slices.Contains(has, name) {
			columns = append(columns, name)
		}
	}
	lost, err := readLosses(r)
	for _, l := range lost {
		if c, declared := source.Table.Types[l.Column]; declared && !c.Unread { // a new view reads it
			columns = append(columns, l.Column)
		}
	}
	return columns, true, err
}

// LoadedOnly returns a row of the state LoadSchema without the columns that a table no longer has. If they return, they
// have to be loaded again.
func LoadedOnly(row []byte, table *state.Schema) ([]byte, error) {
	columns := slices.Concat(table.Key, table.Values)
	r := enc.NewReader(row)
	loaded := slices.DeleteFunc(enc.ReadList(r, (*enc.Reader).String), func(name string) bool {
		return !slices.ContainsFunc(columns, func(c state.Column) bool { return c.Name == name })
	})
	return append(enc.AppendList(nil, loaded, enc.AppendString), r.Rest()...), r.Err()
}
