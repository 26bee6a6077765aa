// Package example checks the results of the examples that exist both in Go and in YAML.
//
// Each example tests its Go pipeline through package cli, and package daemon tests all the YAML files. So only one test
// binary links the languages and every connector.
package example

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/engine"
)

// Example is a pipeline with the rows that its states must have.
type Example struct {
	// Execute is cli.Execute or daemon.Execute.
	Execute func(ctx context.Context, args []string, stdout, stderr io.Writer, pipelines ...*engine.Pipeline) int
	// Either Pipeline or File is set.
	Pipeline *engine.Pipeline
	File     string
}

// Check runs the pipeline twice. It compares each state with testdata/STATE.json in the example's directory, which was
// computed from the data alone.
func (e Example) Check(t *testing.T) {
	t.Helper()
	answers, err := filepath.Glob(filepath.Join(filepath.Dir(e.File), "testdata", "*.json"))
	if len(answers) == 0 {
		t.Fatalf("the example has no answers (%v)", err)
	}
	data := t.TempDir()
	for range 2 {
		e.command(t, "run", "--data", data, "--until", "caught-up", "--listen", "off")
	}
	for _, file := range answers {
		answer, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		state := strings.TrimSuffix(filepath.Base(file), ".json")
		got := decode(t, e.command(t, "query", state, "--data", data, "--format", "json"))
		want := decode(t, answer)
		if len(got) != len(want) {
			t.Fatalf("%s: %d rows, want %d", state, len(got), len(want))
		}
		for i := range want {
			delete(got[i], "all") // the one key by which a pipeline in Go groups everything
			if !reflect.DeepEqual(got[i], want[i]) {
				t.Errorf("%s: row %d is %v, want %v", state, i, got[i], want[i])
			}
		}
	}
}

// command runs a command on the pipeline, and returns its output.
func (e Example) command(t *testing.T, args ...string) []byte {
	t.Helper()
	var pipelines []*engine.Pipeline
	if e.Pipeline != nil {
		pipelines = append(pipelines, e.Pipeline)
	} else {
		args = slices.Insert(args, 1, e.File)
	}
	var out, errs bytes.Buffer
	if code := e.Execute(t.Context(), args, &out, &errs, pipelines...); code != 0 {
		t.Fatalf("tridentd %v: exit code %d\n%s", args, code, &errs)
	}
	return out.Bytes()
}

func decode(t *testing.T, text []byte) (rows []map[string]any) {
	t.Helper()
	if err := json.Unmarshal(text, &rows); err != nil {
		t.Fatalf("%v in %s", err, text)
	}
	return rows
}
