package upgrade

import "slices"

// steps are applied in this order, after those of package queries.
var steps = slices.Concat(
	valueSteps, sourceSteps, initialSteps, stateSteps, sinkSteps, sinkDefaultSteps, decodingSteps, clockSteps, retentionSteps,
	avroSteps,
	readingSteps,
	csvSteps,
)
