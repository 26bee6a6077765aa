package command

import (
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/tridentd/tridentd/internal/base/cmdline"
)

// environmentVariable is the annotation of a flag that names its variable.
const environmentVariable = "tridentd_variable"

// withVariables gives each flag that declare adds to cmd a variable: TRIDENTD_LOG_LEVEL for --log-level.
func withVariables(cmd *cobra.Command, declare func()) {
	had := map[string]bool{}
	cmd.Flags().VisitAll(func(f *pflag.Flag) { had[f.Name] = true })
	declare()
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !had[f.Name] {
			name := "TRIDENTD_" + strings.ToUpper(strings.ReplaceAll(f.Name, "-", "_"))
			f.Annotations = map[string][]string{environmentVariable: {name}}
		}
	})
}

// readVariables sets each flag that the command line leaves out from its variable, unless that is empty.
func readVariables(cmd *cobra.Command, _ []string) (err error) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		for _, name := range f.Annotations[environmentVariable] {
			if text := os.Getenv(name); text != "" && !f.Changed && err == nil && f.Value.Set(text) != nil {
				err = cmdline.UsageErrorf("%s=%q is not a valid value for --%s (%s)", name, text, f.Name, f.Value.Type())
			}
		}
	})
	return err
}
