package engine

import "github.com/tridentd/tridentd/internal/plan"

// specPipeline is a *spec.Pipeline. Importing that package would link SQL and every connector into all programs.
type specPipeline interface {
	Name() string
	Plan() (*plan.Plan, error)
}

// FromSpec returns the pipeline of a file in SQL or YAML, given the result of spec.Load or spec.Parse. Pass it to
// [Start], [Run] or package admin. Its streams are those of the file; none can be added in Go.
//
//	file, err := spec.Load("shop.sql", spec.Options{})
//	h, err := engine.Start(ctx, engine.FromSpec(file), engine.Options{})
func FromSpec(file specPipeline) *Pipeline {
	p := newPipeline(file.Name())
	p.compiled, p.compileErr = file.Plan()
	return p
}
