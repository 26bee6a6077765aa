package command

import (
	"fmt"
	"io"

	"github.com/tridentd/tridentd/internal/server"
)

// printHotKeys prints a line for each operator that has a hot key, and an empty line after them.
func printHotKeys(w io.Writer, all []server.OperatorStats) {
	printed := false
	for i := range all {
		if k := all[i].HotKey; k != nil {
			fmt.Fprintf(w, "hot key: %s\n", k.Message)
			printed = true
		}
	}
	if printed {
		fmt.Fprintln(w)
	}
}
