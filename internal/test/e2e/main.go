package e2e

import (
	"os"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	_ "github.com/tridentd/tridentd/connect/blob/azure" // the drivers that the program has
	_ "github.com/tridentd/tridentd/connect/blob/files"
	_ "github.com/tridentd/tridentd/connect/blob/s3"
	"github.com/tridentd/tridentd/daemon"
)

// Main runs the tests of a package, with the test binary in PATH as the command tridentd. Call it from TestMain.
func Main(m *testing.M) {
	// By default, a process with the race detector waits for a second before it exits.
	_ = os.Setenv("GORACE", os.Getenv("GORACE")+" atexit_sleep_ms=0") // the name is valid
	testscript.Main(m, map[string]func(){"tridentd": func() { daemon.Main() }})
}
