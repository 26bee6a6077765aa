package spec

import (
	"path/filepath"
	"strings"

	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/lang/sql"
	"github.com/tridentd/tridentd/internal/lang/starter"
	"github.com/tridentd/tridentd/internal/lang/yaml"
	"github.com/tridentd/tridentd/internal/plan"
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
	src, err := diag.ReadFile(path)
	if err != nil {
		return nil, err
	}
	if opts.Dir == "" {
		opts.Dir = filepath.Dir(path)
	}
	return Parse(path, src, opts)
}

// Parse checks the pipeline in src. Messages use name as the file name, and its extension selects the language, as for
// Load.
func Parse(name string, src []byte, opts Options) (*Pipeline, error) {
	parse := yaml.Parse
	if isSQL(name) {
		parse = sql.Importer(starter.NewViewSource).Parse
	}
	p, err := parse(name, src, pipeline.Options(opts))
	if err != nil {
		return nil, err
	}
	return &Pipeline{checked: *p}, nil
}

const sqlExtension = ".sql"

func isSQL(file string) bool { return strings.EqualFold(filepath.Ext(file), sqlExtension) }

// Pipeline is a checked pipeline. It is immutable.
type Pipeline struct {
	checked pipeline.Pipeline
}

// Name is the pipeline's name.
func (p *Pipeline) Name() string { return p.checked.Name() }

// Dir is the directory that relative paths in the file are relative to.
func (p *Pipeline) Dir() string { return p.checked.Dir() }

// Notes returns remarks about the pipeline that are not errors.
func (p *Pipeline) Notes() []string { return p.checked.Notes() }

// Plan is the same type as engine.Plan. Only the members listed there are supported.
type Plan = plan.Plan

// Plan compiles the pipeline into a new plan.
func (p *Pipeline) Plan() (*Plan, error) { return p.checked.Plan() }

// Reference returns the reference page for pipeline files, including all registered connectors.
func Reference() []byte { return yaml.Reference() }

// Schema returns the JSON Schema of pipeline files, for editors. It covers only structure; Parse checks names, types
// and expressions.
func Schema() []byte { return yaml.Schema() }
