package compat

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/programs/flights"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/programs/functions"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/programs/operators"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/programs/orders"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/programs/ownsink"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/programs/reach"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/programs/readings"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/programs/sessions"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/programs/totals"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/programs/trending"
)

const (
	// programVar makes the test binary run one of the programs instead of the tests.
	programVar = "TRIDENTD_COMPAT_PROGRAM"
	// releaseDir holds what the release recorded.
	releaseDir = "testdata/release"
)

// programs are the main functions that the test binary can run. All were written against the release.
var programs = map[string]func(){
	"tridentd":  func() { daemon.Main() },
	"operators": operators.Main,
	"flights":   flights.Main,
	"functions": functions.Main,
	"orders":    orders.Main,
	"ownsink":   ownsink.Main,
	"reach":     reach.Main,
	"readings":  readings.Main,
	"sessions":  sessions.Main,
	"totals":    totals.Main,
	"trending":  trending.Main,
}

func TestMain(m *testing.M) {
	if name := os.Getenv(programVar); name != "" {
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
