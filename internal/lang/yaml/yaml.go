package yaml

import (
	"slices"

	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/lang/yaml/steps"
)

var dialect = diag.Dialect{Redact: redact, Diagnose: reportLookalikes}

// grammar returns the grammar of a pipeline file in YAML.
func grammar() *setting.Field {
	return decl.Grammar(steps.StreamsField(), steps.QueriesField(), testsField())
}

// Parse checks the pipeline in src. Messages use name as the file name.
func Parse(name string, src []byte, opts pipeline.Options) (*pipeline.Pipeline, error) {
	return pipeline.Parse(pipeline.Language{Dialect: dialect, Read: read}, name, src, opts)
}

// withTests is the computation of a file, with the tests that the file has.
type withTests struct {
	pipeline.Computation
	tests []*Test
}

func read(f *pipeline.File) (*decl.Declaration, pipeline.Computation, error) {
	root := parseSettings(f.Reporter, f.Env, grammar())
	if root == nil {
		return nil, nil, f.Err()
	}
	d, err := f.Declare(root)
	if err != nil {
		return nil, nil, err
	}
	streams := steps.Read(f.ExprReader, d)
	return d, withTests{streams, testReader{f.Reporter}.tests(root.Get("tests"))}, nil
}

// TestsIn returns the tests in the file of a pipeline. Only a file in YAML can have any.
func TestsIn(p *pipeline.Pipeline) []*Test {
	c, _ := p.Computation.(withTests)
	return slices.Clone(c.tests)
}
