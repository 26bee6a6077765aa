package aggport

import (
	"reflect"

	"github.com/tridentd/tridentd/internal/base/value"
)

// Package agg sets these functions.
var (
	// WithReading returns a copy of an agg.Aggregation that decodes its Go values with a reading. It returns the
	// argument itself if the user has implemented it.
	WithReading func(aggregation any, r *value.Reading) any
	// ReadingSetter returns a function that gives a reading to an accumulator or a struct of accumulators, and takes a
	// pointer to a t. The result is nil if the reading does not matter to that type.
	ReadingSetter func(t reflect.Type, r *value.Reading) func(accumulators any)
)
