package plan

import (
	"maps"
	"time"
)

// ViewTimeouts say for how long the views of a pipeline in SQL may work on one batch before they can be suspended. Zero
// means that a view is never suspended.
type ViewTimeouts struct {
	// Default is the setting view_timeout.
	Default time.Duration
	// Own has the option timeout of the views that set it, by name.
	Own map[string]time.Duration
}

// IsSet reports whether the file has the setting or the option.
func (t ViewTimeouts) IsSet() bool { return t.Default > 0 || len(t.Own) > 0 }

// Equal reports whether both have the same setting and options.
func (t ViewTimeouts) Equal(o ViewTimeouts) bool {
	return t.Default == o.Default && maps.Equal(t.Own, o.Own)
}

// Of returns the timeout of an operator that serves some views and sinks. That is the most generous of their own
// timeouts, if any has one. Otherwise a sink or a second view with the default would undo the option of the view that it
// reads.
func (t ViewTimeouts) Of(relations []string) time.Duration {
	var longest time.Duration
	for _, name := range relations {
		own, has := t.Own[name]
		if has && own == 0 {
			return 0
		}
		longest = max(longest, own)
	}
	if longest == 0 {
		return t.Default
	}
	return longest
}
