package command

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/server"
)

func consoleCommand(a *app) *cobra.Command {
	var data string
	cmd := &cobra.Command{
		Use:   a.help.usage("console"),
		Short: "Print the address of the web console",
		Long: "console prints the address at which a browser opens the console of a running pipeline.\n" +
			"Where the pipeline cannot identify local users, as on macOS and Windows, the address includes a secret token.",
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withDaemon(args, data, func(client *server.Client) error {
				address, err := server.ConsoleURL(cmd.Context(), client)
				if err == nil {
					_, err = fmt.Fprintln(a.out, address)
				}
				return err
			})
		},
	}
	a.dataFlag(cmd, &data)
	return cmd
}
