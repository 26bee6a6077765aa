package fillplan

import "time"

// Facts is what the planner knows about a store and its sources. States and sources have their names after the migration.
type Facts struct {
	Losses []Loss
	// Unread names the sources that no batch has read.
	Unread []string
	// WholeWindows names the windowed states that are known not to have dropped any window.
	WholeWindows []string
}

// Loss is a part of the history that a replay would not reproduce.
type Loss struct {
	// State is set if the rows of that state do not follow from its input alone, as after an import, a conversion or an
	// accepted edit. Otherwise input is gone.
	State string
	// Source names the source whose input is gone. If it and State are both empty, the loss concerns all sources.
	Source string
	// Text is a clause for users, such as "orders/orders-0 has lost offsets 0 to 499".
	Text string
	// Until is when the last of the input that is gone was read. It is zero if that is not known.
	Until time.Time
}

// IsOfInput reports whether input is gone. A replay then needs the decision from_input.
func (l Loss) IsOfInput() bool { return l.State == "" }
