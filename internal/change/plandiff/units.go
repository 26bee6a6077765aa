package plandiff

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/plan"
)

// statesMilliseconds reports whether a setting differs only in timestamps that get the unit of milliseconds. Every number
// that such a column has accepted keeps its value.
func statesMilliseconds(was, is plan.Setting) bool {
	if is.Name != decodeSetting {
		return false
	}
	before := plantext.ParseDecoder(was.Value, nil)
	after := plantext.ParseDecoder(is.Value, nil)
	keepsValues := func(old, now plantext.Column) bool {
		options, isMillis := strings.CutPrefix(now.Type, "timestamp_ms")
		return old == now || isMillis && old.Name == now.Name && old.Type == "timestamp"+options
	}
	return before.Format == after.Format && slices.EqualFunc(before.Columns, after.Columns, keepsValues)
}
