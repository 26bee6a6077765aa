package command

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/safetext"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/server"
)

func reloadCommand(a *app) *cobra.Command {
	var data string
	forFiles := a.help
	forFiles.pipelines = nil // those in Go cannot be reloaded
	cmd := &cobra.Command{
		Use:   forFiles.usage("reload"),
		Short: "Apply the changes in its file to a running pipeline",
		Long: "reload makes the daemon read its pipeline's file again, waits until the new version runs, and prints what has\n" +
			"changed. In SQL, views that are new or changed are filled, and removed ones are deleted. Reads are answered\n" +
			"throughout. A mistake in the file, or a change that needs a decision or a restart, changes nothing: the previous\n" +
			"version keeps running, and the exit status is 2. SIGHUP and run --watch do the same.",
		Example: forFiles.example("reload", "shop.sql"),
		Hidden:  !a.help.readsFiles, // it still works with --server
		RunE: func(cmd *cobra.Command, args []string) error {
			return notReloaded(a.withDaemon(args, data, func(client *server.Client) error {
				if len(args) > 0 && a.loaded[args[0]] != nil {
					if err := checkRunsFile(cmd.Context(), client, args[0]); err != nil {
						return err
					}
				}
				return a.reload(cmd.Context(), client)
			}))
		},
	}
	a.dataFlag(cmd, &data)
	return cmd
}

// notReloaded rewords for a reload the mistakes in a file, and the error for a stopped pipeline. It leaves other
// errors.
func notReloaded(err error) error {
	if stopped, ok := errors.AsType[*stoppedError](err); ok {
		return errStopped(stopped.dir, phrase.Of("to apply the file's changes to a stopped pipeline, %s, and then start it %s",
			cmdline.Migrate.Run(), cmdline.Run.By()))
	}
	if problems, ok := errors.AsType[diag.Problems](err); ok {
		return cmdline.UsageErrorf("%s", diag.Report(problems, "the file was not reloaded"))
	}
	return err
}

// checkRunsFile refuses a daemon that runs another file, because a reload would ignore the named one.
func checkRunsFile(ctx context.Context, client *server.Client, file string) error {
	st, err := client.Status(ctx)
	if err != nil || st.File == nil { // the daemon says that it has no file
		return err
	}
	named, err := os.Stat(file)
	if err != nil {
		return err
	}
	if running, err := os.Stat(st.File.Path); err == nil && !os.SameFile(named, running) {
		return cmdline.UsageErrorf("the pipeline runs from %s, and a reload reads only that: copy %s there first", st.File.Path, file)
	}
	return nil
}

func (c console) reload(ctx context.Context, client *server.Client) error {
	before, err := client.Status(ctx)
	if err != nil {
		return err
	}
	stop := c.showReload(ctx, client)
	result, err := client.Reload(ctx)
	stop()
	if err != nil {
		return c.failedReload(ctx, client, err)
	}
	out := safetext.NewWriter(c.out)
	for _, change := range result.Changes {
		fmt.Fprintln(out, change)
	}
	switch {
	case before.Held:
		if err := awaitRestart(ctx, client, before.Started); err != nil {
			return err
		}
		fmt.Fprintln(out, "reloaded; the pipeline runs again")
	case result.Txid > 0:
		fmt.Fprintf(out, "reloaded at txid %d\n", result.Txid)
	case len(result.Changes) > 0:
		fmt.Fprintln(out, "reloaded")
	default:
		fmt.Fprintln(out, "reloaded; no stored result is affected")
	}
	if result.Stalled != nil {
		return fmt.Errorf("the new version cannot run batches yet, and keeps trying: %w", result.Stalled.Err())
	}
	return nil
}

// failedReload says whether the previous version still runs, and marks the errors that the user must fix in the file.
func (c console) failedReload(ctx context.Context, client *server.Client, err error) error {
	if st, serr := client.Status(ctx); serr == nil && st.Ready && st.File != nil && st.File.Differs {
		fmt.Fprintln(c.err, "nothing has changed: the previous version keeps running")
	}
	if slices.Contains([]batch.Code{batch.CodePlanChanged, batch.CodeConfiguration, batch.CodeBadRecord}, batch.CodeOf(err)) {
		return cmdline.UsageError(err)
	}
	return err
}

// reloadPoll is how often the command reload asks for the progress.
const reloadPoll = time.Second

// showReload prints the progress of the daemon's reload until stop is called.
func (c console) showReload(ctx context.Context, client *server.Client) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var polling sync.WaitGroup
	polling.Go(func() {
		tick := time.NewTicker(reloadPoll)
		defer tick.Stop()
		for shown := ""; ; {
			select {
			case <-tick.C:
			case <-ctx.Done():
				return
			}
			st, err := client.Status(ctx)
			if err == nil && st.File != nil && st.File.Reloading != "" && st.File.Reloading != shown {
				shown = st.File.Reloading
				fmt.Fprintln(c.err, shown)
			}
		}
	})
	return func() {
		cancel()
		polling.Wait()
	}
}
