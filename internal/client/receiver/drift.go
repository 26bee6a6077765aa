package receiver

import (
	"fmt"

	"github.com/tridentd/tridentd/internal/base/relname"
)

// Namesake is a view or a function of a file, which the server may have under the same name.
type Namesake struct {
	Name     relname.Name
	Function bool // it stands for all overloads of the name
	// Digest identifies its definition in the file, apart from spacing and comments.
	Digest string
	// Affects names the views and sinks whose rows depend on it. For a view, the list includes the view itself.
	Affects []string
	// Matches reports whether the file is known to compute the same as a definition of the server: the query of a view,
	// or the statements that create a function. It is costly, and safe for concurrent use.
	Matches func(definition string) bool
}

// Label names the view or function, as in "view revenue".
func (n Namesake) Label() string {
	if n.Function {
		return "function " + n.Name.String()
	}
	return "view " + n.Name.String()
}

// Drift says that a Namesake has changed on the server, and not in the file.
type Drift struct {
	Namesake
	Dropped bool
}

// Cause describes the drift.
func (d Drift) Cause() string {
	event := "has changed in"
	if d.Dropped {
		event = "has been dropped from"
	}
	return fmt.Sprintf("%s %s the database, and the pipeline still has its earlier definition", d.Label(), event)
}

// RemedyDrift is the remedy for any Drift.
const RemedyDrift = "make the same change in the file; if the difference is intended, add WITH (ignore_drift = true) " +
	"to the view, or give the function another name in the file"

// DriftReporter is a Server whose receiver watches Assumptions.Namesakes.
type DriftReporter interface {
	// Drifts returns what the receiver had found when it saved a state. It does no I/O.
	Drifts(state []byte, namesakes []Namesake) ([]Drift, error)
}
