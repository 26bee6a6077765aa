// Package envdir has the directories that environment variables select.
package envdir

import (
	"cmp"
	"os"
)

// OutputVariable names the directory for the relative paths that a pipeline file writes to.
const OutputVariable = "TRIDENTD_OUTPUT_DIR"

// Data applies the defaults of engine.Options.DataDir.
func Data(dir string) string { return cmp.Or(dir, os.Getenv("TRIDENTD_DATA_DIR"), "tridentd-data") }
