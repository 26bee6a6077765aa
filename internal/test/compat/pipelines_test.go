package compat

import (
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/spec"
)

const (
	// pipelinesDir holds the pipelines that exist only for the fixtures.
	pipelinesDir = "testdata/pipelines"
	// sourcesFile holds a release's pipeline files by their paths in the repository, so that the originals may change.
	sourcesFile = "pipelines.txtar"
	// manualFile holds the code of a release's manual that no earlier release has. The names end in .go for a block of Go,
	// in .sql or .yaml for a pipeline file, and in .md for the blocks of a page that a reader can follow without a server.
	manualFile = "manual.txtar"
	// plansFile holds the planRecord of each pipeline.
	plansFile = "plans.txtar"
	// definitionsFile holds what a store of the release keeps of each pipeline, which includes the plans of its queries.
	definitionsFile = "definitions.json.zst"
)

// pipeline is a pipeline in any language.
type pipeline interface {
	Plan() (*plan.Plan, error)
}

// planRecord returns a plan hash, followed by the text that it covers.
func planRecord(sum uint64, text string) []byte { return fmt.Appendf(nil, "%016x\n%s\n", sum, text) }

// sources returns the release's pipeline files, with the settings that keep their meaning.
func (r *release) sources(t *testing.T) []txtar.File {
	t.Helper()
	files := r.recordedSources(t)
	for i, file := range files {
		files[i].Data = withSettings(t, r.commit+"/"+path.Base(file.Name), file.Data)
	}
	return files
}

// recordedSources reads sourcesFile, in which an empty entry stands for that of the release before.
func (r *release) recordedSources(t *testing.T) []txtar.File {
	t.Helper()
	files := txtar.Parse(readFile(t, r.path(sourcesFile))).Files
	var earlier []txtar.File
	if i := slices.Index(releases, r); i > 0 {
		earlier = releases[i-1].recordedSources(t)
	}
	for i, file := range files {
		if len(file.Data) == 0 {
			files[i].Data = contentOf(earlier, file.Name)
		}
	}
	return files
}

// contentOf returns the content of the named file, or nil if there is none.
func contentOf(files []txtar.File, name string) []byte {
	for _, file := range files {
		if file.Name == name {
			return file.Data
		}
	}
	return nil
}

// pipelinesOf returns a release's Go pipelines and those of the files, by the names under which they are recorded.
func pipelinesOf(t *testing.T, r *release, files []txtar.File) map[string]pipeline {
	t.Helper()
	all := map[string]pipeline{}
	for name, p := range r.pipelines(kafka.New("127.0.0.1:1")) { // a plan contacts no server
		all[name+".go"] = p
	}

	// Only the names, types and purity of the functions that visits.yaml calls enter its plan.
	options := spec.Options{Env: func(string) (string, bool) { return "", false }, Functions: []spec.Func{
		spec.Function("family", func(*string) *string { return nil }, spec.Pure),
		spec.Function("section", func(string) (string, error) { return "", nil }, spec.Pure),
		spec.Function("chosen", func(*spec.Call, int64) bool { return false }, spec.OfBatch),
	}}
	for _, file := range files {
		options.Dir = filepath.Join(rootDir, path.Dir(file.Name))
		p, err := spec.Parse(file.Name, file.Data, options)
		check(t, err)
		name := path.Base(file.Name)
		if all[name] != nil {
			t.Fatalf("two pipelines are called %s", name)
		}
		all[name] = p
	}
	return all
}

// manualPipeline parses a pipeline file of a manual. The variables that it reads name servers, which no test contacts.
func manualPipeline(file txtar.File) (*spec.Pipeline, error) {
	env := map[string]string{"KAFKA_BROKERS": "127.0.0.1:1", "DATABASE_URL": "postgres://127.0.0.1:1/shop"}
	return spec.Parse("manual"+path.Ext(file.Name), file.Data, spec.Options{Env: func(name string) (string, bool) {
		value, found := env[name]
		return value, found
	}})
}
