package receiver

// Difference is a style of text or a case rule that a server has, and the pipeline lacks. A receiver saves it even if
// no view is affected, because an ad hoc query can be.
type Difference struct {
	Cause  string `json:"cause"`
	Remedy string `json:"remedy"`
	// Styles has what an affected query depends on: a setting such as datestyle, "interval input", or the text of an
	// opaque type, which is named without its schema. It is empty for case rules.
	Styles []string `json:"styles,omitempty"`
	// Source and Column are set for the case rules of one column.
	Source string `json:"source,omitempty"`
	Column string `json:"column,omitempty"`
}

// Effect describes what the difference means for some queries.
func (d Difference) Effect(queries string) string {
	return d.Cause + ", so the rows of " + queries + " can differ from the database's"
}

// DifferenceReporter is a Server whose receiver saves each Difference.
type DifferenceReporter interface {
	// Differences returns what the receiver had found when it saved a state. It does no I/O.
	Differences(state []byte) ([]Difference, error)
}
