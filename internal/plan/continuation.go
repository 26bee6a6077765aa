package plan

import (
	"encoding/json"
	"time"

	"github.com/tridentd/tridentd/internal/base/value"
)

// OperatorComparer compares the operators of a pipeline in SQL with those of an earlier Plan.Logical.
type OperatorComparer interface {
	// Continue says how the operator with the state name can continue the rows of the earlier one with the state old.
	// sources has the new names of the renamed sources, and hasOtherJoins is as in Successor. ok is false if it cannot.
	Continue(logical json.RawMessage, sources map[string]string, old, name string, hasOtherJoins bool) (c Continuation, ok bool)
}

// Continuation says how an edited operator continues the rows of its predecessor.
type Continuation struct {
	Layout
	// Changes describes each way in which it counts differently. If there is none, all past results stay right.
	Changes []string
	// HasOtherCase says that its keys or its stored columns follow other case rules. Changes then says so too.
	HasOtherCase bool
	// RejectsLess says that an expression which can fail is gone. The stored rows lack any record that it has rejected.
	RejectsLess bool
	// SameInput says that it takes the same rows as before from its updating inputs, if their producers stay the same.
	SameInput bool
	// HasWiderInput says that SameInput holds only if all stored rows of the tables before it fit their old types.
	HasWiderInput bool
	// SharesAccumulators says that aggregates with different histories could share an accumulator. The Layout is then
	// only an estimate, and the pipeline must be compiled again with Choices.Separate.
	SharesAccumulators bool
}

// Layout says where the columns of a rewritten state get their values.
type Layout struct {
	// KeepsBytes says that the stored rows stay as they are, although their schema lists other columns.
	KeepsBytes bool
	// Origins has an element for each cell of an aggregate, or for each column of a view including its key. It is nil
	// for any other operator, whose rows keep their columns.
	Origins []ColumnOrigin
	// Widened has, for each side of such an operator, the positions in a row at which integers become decimals.
	Widened [2][]int
	// Delay is how much later an operator releases its results. Unless KeepsBytes is set, its times move by as much.
	Delay time.Duration
	// WasScales and IsScales say where a view has the scales of its numbers.
	WasScales, IsScales Scales
}

// ColumnOrigin says where one column gets its values.
type ColumnOrigin struct {
	// From is the column's previous position, or Added. Several columns can have the same.
	From int
	// Initial is the value of an added column. An aggregate has one only if it is a minimum or a maximum.
	Initial value.Value
	// Convert, unless it is nil, converts each value that is not null. An integer becomes a decimal without it.
	Convert func(value.Value) (value.Value, error)
}

// Added is the ColumnOrigin.From of a new column.
const Added = -1

// Scales says where the rows of a view have their scales. See package view.
type Scales uint8

// The locations of scales.
const (
	NoScales Scales = iota
	ScalesInKey
	ScalesInValue
)

// KeepsPositions reports whether each column stays where and as it is. Columns may still be removed from the end.
func (l *Layout) KeepsPositions() bool {
	for i, o := range l.Origins {
		if o.From != i || o.Convert != nil {
			return false
		}
	}
	return l.WasScales == l.IsScales && !l.Widens() && l.Delay == 0
}

// KeepsColumns reports whether an operator without Origins needs its rows converted, although they keep their columns.
func (l *Layout) KeepsColumns() bool { return l.Widens() || l.Origins == nil && l.Delay != 0 }

// Widens reports whether Widened has any position.
func (l *Layout) Widens() bool { return len(l.Widened[0])+len(l.Widened[1]) > 0 }
