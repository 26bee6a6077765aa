package command

import (
	"io"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/client/pgguard"
)

func guardCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "guard",
		Short: "Print a script that keeps PostgreSQL's published tables writable",
		Long: "PostgreSQL refuses UPDATE and DELETE on a published table that has lost its key, as it can during a migration.\n" +
			"guard prints a script that creates an event trigger, which gives such a table REPLICA IDENTITY FULL. Have an\n" +
			"administrator run that script once in each database. The command itself connects to nothing.",
		Example: "  " + a.help.program + ` guard | psql "$ADMIN_URL" -v ON_ERROR_STOP=1`,
		Args:    NoArgs,
		RunE: func(*cobra.Command, []string) error {
			_, err := io.WriteString(a.out, pgguard.Script)
			return err
		},
	}
}
