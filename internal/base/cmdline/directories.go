package cmdline

import (
	"cmp"
	"os"
)

// OutputDirVariable names the directory for the relative paths that a pipeline file writes to.
const OutputDirVariable = "TRIDENTD_OUTPUT_DIR"

// DataDir applies the defaults of engine.Options.DataDir.
func DataDir(dir string) string { return cmp.Or(dir, os.Getenv("TRIDENTD_DATA_DIR"), "tridentd-data") }
