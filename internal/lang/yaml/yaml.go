package yaml

import "slices"

var yamlDialect = dialect{redact: redact, diagnose: reportLookalikes}

// grammar is the whole of what a pipeline file may hold.
func grammar() *field { return declarationGrammar(streamsField(), queriesField(), testsField()) }

// parseYAML checks the pipeline in src. Messages use name as the file name.
func parseYAML(name string, src []byte, opts Options) (*Pipeline, error) {
	return parseIn(language{dialect: yamlDialect, read: readYAML}, name, src, opts)
}

// withTests is the computation of a file, with the tests that the file has.
type withTests struct {
	computation
	tests []*Test
}

func readYAML(f *pipelineFile) (*declaration, computation, error) {
	root := parseSettings(f.reporter, f.env, grammar())
	if root == nil {
		return nil, nil, f.err()
	}
	d, err := f.declare(root)
	if err != nil {
		return nil, nil, err
	}
	streams := readStreams(f.exprReader, d)
	return d, withTests{streams, testReader{f.reporter}.tests(root.get("tests"))}, nil
}

// testsIn returns the tests in the file of a pipeline. Only a file in YAML can have any.
func testsIn(p *Pipeline) []*Test {
	c, _ := p.computation.(withTests)
	return slices.Clone(c.tests)
}
