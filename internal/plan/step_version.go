package plan

// StepVersion is the version that a pipeline in Go declares for the functions of a step, as a state depends on it.
type StepVersion struct {
	Kind    VersionKind `json:"kind"`
	Name    string      `json:"name"`
	Version string      `json:"version"`
	// Indirect says that the step reaches the state only through the stored rows of another one. The state's
	// retractions are computed from those rows, so they never call the step's functions.
	Indirect bool `json:"indirect,omitempty"`
}

// VersionKind says what StepVersion.Name names.
type VersionKind string

// The kinds of step that can have a version.
const (
	VersionOfStep   VersionKind = "step"
	VersionOfState  VersionKind = "state" // also of a static table, and of an operator that has a state
	VersionOfSource VersionKind = "source"
)

// Subject names the step with its kind.
func (v StepVersion) Subject() string { return string(v.Kind) + " " + v.Name }
