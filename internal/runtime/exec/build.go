package exec

import (
	"fmt"
	"runtime"
	"runtime/debug"
)

// Build identifies the running program, for the ledger: its revision, Go version, architecture and architecture level.
func Build() string {
	id := "unknown"
	level := ""
	if bi, ok := debug.ReadBuildInfo(); ok {
		id = bi.Main.Version
		for _, s := range bi.Settings {
			switch s.Key {
			case "vcs.revision":
				id = s.Value[:min(12, len(s.Value))]
			case "GOAMD64", "GOARM64":
				level = " " + s.Value
			}
		}
	}
	return fmt.Sprintf("%s %s %s%s", id, runtime.Version(), runtime.GOARCH, level)
}
