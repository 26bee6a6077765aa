package debezium

import "slices"

// Risks is a set of the situations in which the events do not show whether a table is right. Each stops the run, unless
// the user has accepted it.
type Risks uint8

// The risks, in the order of RiskNames.
const (
	// OtherKey is that the key of a table is not the primary key, and changes unnoticed or is not unique.
	OtherKey Risks = 1 << iota
	// NullArrays is that a null stands for an unchanged TOAST value.
	NullArrays
	// LostLog is that the database has been restored, and has lost changes that the table has.
	LostLog
	// EventsAsRows is that a stream takes updates and deletes for new rows. It is checked before the run.
	EventsAsRows

	AllRisks = OtherKey | NullArrays | LostLog | EventsAsRows
)

// RiskNames are the values of the setting accept_risks.
var RiskNames = []string{"other_key", "null_arrays", "new_log", "events_as_rows"}

// RisksNamed returns the risks with the given names. It ignores other names.
func RisksNamed(names []string) (r Risks) {
	for _, name := range names {
		if i := slices.Index(RiskNames, name); i >= 0 {
			r |= 1 << i
		}
	}
	return r
}

// Has reports whether r includes a risk.
func (r Risks) Has(risk Risks) bool { return r&risk != 0 }

// Names returns the names of the risks in r.
func (r Risks) Names() (names []string) {
	for i, name := range RiskNames {
		if r.Has(1 << i) {
			names = append(names, name)
		}
	}
	return names
}
