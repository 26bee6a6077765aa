package spec

import (
	"github.com/tridentd/tridentd/internal/lang/yaml"
	"github.com/tridentd/tridentd/internal/plan/released"
)

// Options configure how a pipeline file is read.
type Options struct {
	// Env looks up environment variables; nil means os.LookupEnv.
	Env func(name string) (string, bool)
	// Dir is the base directory for relative paths in the file. It defaults to the file's directory for Load, and to
	// the working directory for Parse. Paths that the pipeline writes to are based on $TRIDENTD_OUTPUT_DIR instead, if
	// that is set and they do not exist in Dir.
	Dir string
	// Functions are Go functions that expressions may call in addition to the built-in ones.
	Functions []Func
}

// Load reads and checks a pipeline file: one in SQL if its name ends in ".sql", and otherwise one in YAML. If its
// content is invalid, the error has type Problems.
func Load(path string, opts Options) (*Pipeline, error) {
	p, err := yaml.Load(path, yaml.Options(opts))
	return wrap(p), err
}

// Parse checks the pipeline in src. Messages use name as the file name, and its extension selects the language, as for
// Load.
func Parse(name string, src []byte, opts Options) (*Pipeline, error) {
	p, err := yaml.Parse(name, src, yaml.Options(opts))
	return wrap(p), err
}

// Pipeline is a checked pipeline. It is immutable.
type Pipeline struct {
	checked yaml.Pipeline
}

func wrap(p *yaml.Pipeline) *Pipeline {
	if p == nil {
		return nil
	}
	return &Pipeline{*p}
}

// Name is the pipeline's name.
func (p *Pipeline) Name() string { return p.checked.Name() }

// Dir is the directory that relative paths in the file are relative to.
func (p *Pipeline) Dir() string { return p.checked.Dir() }

// Notes returns remarks about the pipeline that are not errors.
func (p *Pipeline) Notes() []string { return p.checked.Notes() }

// Plan compiles the pipeline into a new plan, which is for this module's own use. engine.Pipeline.Plan lists the
// members that other programs may read.
func (p *Pipeline) Plan() (*released.Plan, error) { return p.checked.Plan() }

// Reference returns the reference page for pipeline files, including all registered connectors.
func Reference() []byte { return yaml.Reference() }

// Schema returns the JSON Schema of pipeline files, for editors. It covers only structure; Parse checks names, types
// and expressions.
func Schema() []byte { return yaml.Schema() }
