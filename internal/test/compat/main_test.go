package compat

import (
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/txstate"
)

// rootDir is the root of the module.
const rootDir = "../../.."

// release is a released commit with the Go programs that were written against it.
type release struct {
	commit string
	// semantics is the version of its new batches.
	semantics txstate.Semantics
	// pipelines returns the Go pipelines whose plans are recorded.
	pipelines func(*kafka.Cluster) map[string]*engine.Pipeline
	// programs are the main functions that its fixtures introduced, by a name that no other release uses.
	programs map[string]func()
}

// releases lists the releases, oldest first. The script regenerate records the last one.
var releases = []*release{
	firstRelease, secondRelease, thirdRelease, fourthRelease, fifthRelease, sixthRelease, seventhRelease, eighthRelease,
	ninthRelease, tenthRelease,
}

// path returns the path of one of the release's records.
func (r *release) path(name string) string { return filepath.Join("testdata", r.commit, name) }

// programVar makes the test binary run one of the programs instead of the tests.
const programVar = "TRIDENTD_COMPAT_PROGRAM"

// programs are the main functions that the test binary can run, besides those of the releases.
var programs = map[string]func(){"tridentd": func() { daemon.Main() }}

func TestMain(m *testing.M) {
	if name := os.Getenv(programVar); name != "" {
		for _, r := range releases {
			maps.Copy(programs, r.programs)
		}
		programs[name]()
		return
	}
	m.Run()
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, path ...string) []byte {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(path...))
	check(t, err)
	return content
}

// writeFile writes a file and creates its directory.
func writeFile(t *testing.T, path string, content []byte) {
	t.Helper()
	check(t, os.MkdirAll(filepath.Dir(path), 0o750))
	check(t, os.WriteFile(path, content, 0o600))
}
