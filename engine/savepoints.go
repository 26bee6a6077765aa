package engine

import (
	"time"

	"github.com/tridentd/tridentd/internal/plan"
)

// Savepoints says where savepoints of a pipeline that runs are made by themselves. Zero fields keep their defaults.
type Savepoints struct {
	// To is a folder, or a bucket by its URL, such as s3://name/prefix?region=eu-west-1: the program imports connect/blob for
	// those. What lies on the store's own disk dies with it.
	To    string
	Every time.Duration // default 1 hour
	Keep  int           // of those made by schedule; default 24
}

// WithSavepoints has savepoints made by schedule while the pipeline runs. No result depends on it.
func WithSavepoints(s Savepoints) PipelineOption {
	return func(p *Pipeline) {
		if s.To == "" || s.Every < 0 || s.Keep < 0 {
			p.errorf("Savepoints: To is missing, or a value is negative, in %+v", s)
			return
		}
		p.savepoints = plan.Savepoints{To: s.To, Every: s.Every, Keep: s.Keep}
	}
}
