package engine

import "time"

// WithRevision numbers this version of the pipeline, from 1. Raise the number with each change that you deploy.
//
// The store keeps the highest revision that has run. A run or a migration with a lower one, or with none, then fails
// with batch.CodePlanChanged, so a standby of the old program cannot undo a rollout. To roll back, deploy the old
// pipeline with a higher number. A new number alone changes no result and needs no migration.
func WithRevision(number int64) PipelineOption {
	return func(p *Pipeline) {
		if number < 1 {
			p.errorf("WithRevision: the number is %d, and must be at least 1", number)
		}
		p.revision = number
	}
}

// processStart is when Options.LatestRevision is taken to have been read. A later time would be wrong for a program
// that reads it once, from its environment, and starts its pipeline several times.
var processStart = time.Now() // clock: it orders deployments, and reaches no result

// deployment returns the Name and WantedAt of the run's plan.Revision.
func (o Options) deployment() (name string, wantedAt int64) {
	switch o.LatestRevision {
	case "":
		return "", 0
	case o.Revision:
		return o.Revision, processStart.UnixMilli()
	}
	return o.Revision, 0
}
