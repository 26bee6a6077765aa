package plan

// Holder describes an operator in which rows, windows or timers wait. Each of those stands for a result that a sink or a
// state has yet to get. The store keeps this, so that an edit knows what depends on an operator that it removes.
type Holder struct {
	// State names the owner of its states.
	State string `json:"state"`
	// Item names what waits, in the singular, as in "open window".
	Item string `json:"item"`
	// Timing is the same for two operators that release the results of the same input at the same times. It is empty if
	// each result is emitted as soon as its last row arrives.
	Timing string `json:"timing,omitempty"`
	// Clocks names the sources whose watermarks release its results, sorted.
	Clocks []string `json:"clocks,omitempty"`
	// IsSensitive says that the release of a row also depends on other rows or on the user's functions, as the end of a
	// session does. Any edit upstream can then change what waits.
	IsSensitive bool `json:"sensitive,omitempty"`
	// IsUntimed says that rows wait for further rows, without a timer.
	IsUntimed bool `json:"untimed,omitempty"`
	// IsJoin says that rows wait for those of another stream.
	IsJoin bool `json:"join,omitempty"`
	// Unmatched has the sides of a join whose rows are emitted without a match.
	Unmatched [2]bool `json:"unmatched,omitzero"`
	// Sinks and States name all that are downstream of it, sorted. States has only those that the user has named.
	Sinks  []string `json:"sinks,omitempty"`
	States []string `json:"states,omitempty"`
}
