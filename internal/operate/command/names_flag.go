package command

import (
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/base/relname"
)

// nameList is the value of a flag that lists names. It splits each argument at the commas that are not in double quotes.
// Unlike pflag's list of strings, it keeps the quotes that belong to the name of a table in SQL, as in sales."a.b".
type nameList struct{ names *[]string }

// NamesFlag adds a flag that lists names, which may be those of tables in SQL.
func NamesFlag(cmd *cobra.Command, names *[]string, flag, help string) {
	cmd.Flags().Var(nameList{names}, flag, help)
}

var listItem = regexp.MustCompile(`(?:"[^"]*"?|[^",])+`)

// Set implements pflag.Value.
func (l nameList) Set(text string) error {
	for _, name := range listItem.FindAllString(text, -1) {
		if n, ok := relname.Parse(name); ok && name == relname.Quote(n.Name) {
			name = n.String()
		}
		*l.names = append(*l.names, name)
	}
	return nil
}

// String implements pflag.Value.
func (l nameList) String() string { return strings.Join(*l.names, ",") }

// Type implements pflag.Value.
func (nameList) Type() string { return "stringSlice" }
