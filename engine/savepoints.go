package engine

import (
	"time"

	"github.com/tridentd/tridentd/internal/plan"
)

// Savepoints schedules savepoints of a running pipeline. Zero fields keep their defaults.
type Savepoints struct {
	// To is a directory, or a bucket's URL such as s3://name/prefix?region=eu-west-1, for which the program must import
	// connect/blob. A savepoint on the store's own disk is lost with that disk.
	To    string
	Every time.Duration // default 1 hour
	Keep  int           // how many scheduled savepoints to keep; default 24
}

// WithSavepoints creates savepoints on a schedule while the pipeline runs. No result depends on it.
func WithSavepoints(s Savepoints) PipelineOption {
	return func(p *Pipeline) {
		if s.To == "" || s.Every < 0 || s.Keep < 0 {
			p.errorf("Savepoints: To is missing, or a value is negative, in %+v", s)
			return
		}
		p.savepoints = plan.Savepoints{To: s.To, Every: s.Every, Keep: s.Keep}
	}
}
