package enginetest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/change/migrate"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

const recordVariable = "TRIDENTD_RECORD_DEPLOYED"

// Deployable asserts that p can start on the store of the deployed version, whose definition is in the given file. It
// makes the same comparison as a real start: of steps, stored types, versions and the declared migration. A failure
// shows the migration that is missing. It contacts no source or sink, so it cannot tell whether the input for a rebuild
// still exists. It logs the migration's warnings, such as each field that gets the values of another.
//
//	enginetest.Deployable(t, Orders(), "testdata/deployed.json")
//
// Whenever you deploy, run the test with the environment variable TRIDENTD_RECORD_DEPLOYED=1, and commit the file. That
// creates it, or updates it as the start updates the store. It never records a version that could not start.
func Deployable(t testing.TB, p *engine.Pipeline, file string) {
	t.Helper()
	pl, err := p.Plan()
	if err != nil {
		t.Fatal(err)
	}
	record := os.Getenv(recordVariable) == "1"
	was, err := os.ReadFile(file)
	switch missing := errors.Is(err, fs.ErrNotExist); {
	case missing && !record:
		t.Fatalf("%s does not exist: run this test on the deployed version with %s=1, and commit the file",
			file, recordVariable)
	case !missing && err != nil:
		t.Fatal(err)
	}
	is, err := deploy(t.Context(), was, pl, func(text string) { t.Logf("%s: warning: %s", file, text) })
	switch {
	case err != nil:
		t.Fatalf("%s: %v", file, err)
	case bytes.Equal(was, is):
	case !record:
		t.Logf("%s describes another version; when you deploy this one, update it with %s=1", file, recordVariable)
	default:
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o750), os.WriteFile(file, is, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

// deploy returns the content of a deployment's file after a start of pl. content is nil if there is no file.
func deploy(ctx context.Context, content []byte, pl *plan.Plan, warn func(text string)) (_ []byte, err error) {
	var previous *migrate.Deployment
	if content != nil {
		if previous, err = parseDeployment(content, pl.Name); err != nil {
			return nil, err
		}
	}
	db, err := scripted.OpenMemory(ctx, pl)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	next, err := migrate.Deploy(ctx, db, previous, pl, warn)
	if err != nil {
		return nil, fmt.Errorf("a start on this deployment would fail: %w", err)
	}
	content, err = json.MarshalIndent(next, "", "  ")
	return append(content, '\n'), err
}

func parseDeployment(content []byte, pipeline string) (*migrate.Deployment, error) {
	var d migrate.Deployment
	var compact bytes.Buffer // the store holds the definition without indentation
	err := json.Compact(&compact, content)
	if err == nil {
		err = json.Unmarshal(compact.Bytes(), &d)
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("it is malformed: %w; restore it from version control", err)
	case d.Definition == nil || d.Semantics == 0:
		return nil, errors.New("it does not describe a deployment; pass the file that this test has written")
	case d.Semantics > txstate.CurrentSemantics:
		return nil, errors.New("a newer release of tridentd has written it; use that release")
	case d.Pipeline != pipeline:
		return nil, fmt.Errorf("it describes the pipeline %s, and %s would start with an empty store; "+
			"keep the name, or give each pipeline its own file", d.Pipeline, pipeline)
	}
	return &d, nil
}
