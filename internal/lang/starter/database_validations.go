package starter

import (
	"crypto/sha256"

	"github.com/tridentd/tridentd/internal/plan"
)

// validations remembers the results of compiling files from one import to the next. Most changes of a catalog do not
// concern the views, and while a view is locked each check repeats the import. It is not safe for concurrent use.
type validations struct {
	compile           func(text []byte) (*plan.Outline, error)
	current, previous map[[sha256.Size]byte]validation
}

type validation struct {
	outline *plan.Outline
	err     error
}

// begin starts an import, and forgets what the last one has not used.
func (v *validations) begin() {
	v.previous = v.current
	v.current = map[[sha256.Size]byte]validation{}
}

// validate is a Database.Validate. The caller must not modify its results.
func (v *validations) validate(text []byte) (*plan.Outline, error) {
	key := sha256.Sum256(text)
	result, known := v.current[key]
	if !known {
		result, known = v.previous[key]
	}
	if !known {
		result.outline, result.err = v.compile(text)
	}
	v.current[key] = result
	return result.outline, result.err
}
