package command

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/keytext"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/state"
)

// queryFlags are the settings of query.
type queryFlags struct {
	data, format string
	atTxid       txidFlag
	atTime       string
	call, sql    string
	atLeast      uint64
	timeout      time.Duration
}

func queryCommand(a *app) *cobra.Command {
	var f queryFlags
	cmd := &cobra.Command{
		Use:     queryUsage(a.help),
		Short:   a.help.choose("Print a view, a table or the result of a SELECT", "Print a state or the answer to a query"),
		Long:    queryHelp(a.help),
		Example: queryExamples(a.help),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := CheckFormat(f.format); err != nil {
				return err
			}
			p := a.newResultPrinter(f.format)
			read := f.query
			if cmd.Flags().Changed("sql") {
				read = f.adHoc
			}
			if err := read(cmd.Context(), a.catalog, args, p); err != nil {
				return cmdline.UsageIfConfiguration(err)
			}
			return p.End()
		},
	}
	a.dataFlag(cmd, &f.data)
	FormatFlag(cmd, &f.format)
	a.internalsFlag(cmd)
	cmd.Flags().Var(&f.atTxid, "at-txid", "as of this txid, rebuilt by replay from the ledger (0: before the first batch)")
	cmd.Flags().StringVar(&f.atTime, "at-time", "", "as of the last txid that had committed at this time (RFC 3339)")
	cmd.Flags().StringVar(&f.call, "call", "", "run this query of the pipeline")
	cmd.Flags().StringVar(&f.sql, "sql", "", "run this SELECT over the tables and views")
	condition := "with --sql or --call: "
	if !a.help.hasSQL {
		condition = "with --call: "
		hideFlags(cmd, "sql")
	}
	cmd.Flags().Uint64Var(&f.atLeast, "at-least", 0, condition+"wait until this txid has committed")
	cmd.Flags().DurationVar(&f.timeout, "timeout", server.DefaultCallTimeout, condition+"give up after this time")
	return cmd
}

// moment returns the earlier txid or time that the flags select, or nil for the last committed txid.
func (f *queryFlags) moment() (*datadir.Moment, error) {
	switch txid := f.atTxid.txid; {
	case txid != nil && f.atTime != "":
		return nil, cmdline.UsageErrorf("pass --at-txid or --at-time, not both")
	case txid != nil:
		return &datadir.Moment{Txid: *txid}, nil
	case f.atTime == "":
		return nil, nil
	}
	at, err := time.Parse(time.RFC3339Nano, f.atTime)
	if err != nil {
		return nil, cmdline.UsageErrorf("--at-time %q isn't a time such as 2026-12-01T10:00:00Z", f.atTime)
	}
	return &datadir.Moment{Time: new(lastMoment(f.atTime, at))}, nil
}

func (f *queryFlags) query(ctx context.Context, c *catalog, args []string, w Printer) error {
	if f.call == "" && f.atLeast > 0 {
		return cmdline.UsageErrorf("--at-least goes with --call or --sql")
	}
	at, err := f.moment()
	if err != nil {
		return err
	}
	ctx = keytext.With(ctx, keytext.Printed)
	switch {
	case c.client != nil && f.call != "":
		return f.callRemote(ctx, c.client, args, w)
	case c.client != nil && len(args) == 0:
		return c.list(ctx, nil, w)
	case c.client != nil:
		return suggestSQL(c.client.Query(ctx, args[0], args[1:], w), args)
	}
	t, rest, err := f.target(c, args, at)
	switch {
	case err != nil:
		return err
	case f.call != "":
		return f.answer(ctx, t, at, rest, w)
	case len(rest) == 0:
		return c.list(ctx, t, w)
	case at != nil:
		err = datadir.QueryAsOf(ctx, t, *at, rest[0], rest[1:], w)
	default:
		err = datadir.Query(ctx, t, rest[0], rest[1:], w)
	}
	if t.Plan != nil && batch.CodeOf(err) == batch.CodeConfiguration {
		_ = t.TakeImport(ctx) // err is the one to report
	}
	if text := selectFromPlainView(t, rest); text != "" && batch.CodeOf(err) == batch.CodeConfiguration {
		limitMemory(t)
		return datadir.SQL(ctx, t, at, server.SQLQuery{Text: text, Timeout: f.timeout}, w)
	}
	return suggestSQL(err, rest)
}

// target returns what to read as of a moment, which may be nil, and the remaining arguments.
func (f *queryFlags) target(c *catalog, args []string, at *datadir.Moment) (*datadir.Target, []string, error) {
	if f.call == "" && at == nil {
		return c.store(args, f.data)
	}
	t, rest, err := c.resolve(args, f.data)
	if err != nil || at == nil {
		return t, rest, err
	}
	limitMemory(t)
	return t, rest, c.checkReplay(t)
}

// adHoc runs the query of --sql.
func (f *queryFlags) adHoc(ctx context.Context, c *catalog, args []string, w Printer) error {
	at, err := f.moment()
	q := server.SQLQuery{Text: f.sql, AtLeast: batch.Txid(f.atLeast), Timeout: f.timeout}
	switch {
	case err != nil:
		return err
	case f.call != "":
		return cmdline.UsageErrorf("pass --sql or --call, not both")
	case f.timeout <= 0:
		return cmdline.UsageErrorf("--timeout must be positive")
	case c.client != nil && len(args) == 0:
		return c.client.SQL(ctx, q, w)
	case c.client != nil:
		return noArguments(args)
	}
	t, rest, err := f.target(c, args, at)
	if err != nil || len(rest) > 0 {
		return cmp.Or(err, noArguments(rest))
	}
	if t.Plan != nil && at == nil {
		limitMemory(t)
	}
	return datadir.SQL(ctx, t, at, q, w)
}

// request builds the call of a query with the given parameters.
func (f *queryFlags) request(params []state.Column, args []string) (server.QueryCall, error) {
	request := server.QueryCall{Name: f.call, AtLeast: batch.Txid(f.atLeast)}
	given, err := query.ParseArgs(params, args)
	if err == nil {
		request.Args, err = query.ArgsJSON(params, given)
	}
	return request, err
}

func (f *queryFlags) callRemote(ctx context.Context, client *server.Client, args []string, w Printer) error {
	all, err := client.Queries(ctx)
	if err != nil {
		return err
	}
	request := server.QueryCall{Name: f.call} // for an unknown query, the daemon names those that it has
	if i := slices.IndexFunc(all, func(q server.QueryInfo) bool { return q.Name == f.call }); i >= 0 {
		if request, err = f.request(all[i].Params, args); err != nil {
			return err
		}
	}
	return client.Call(ctx, request, f.timeout, w)
}

// answer calls a query that the pipeline declares.
func (f *queryFlags) answer(ctx context.Context, t *datadir.Target, at *datadir.Moment, args []string, w Printer) error {
	q, err := query.Named(t.Plan, f.call)
	if err != nil {
		return err
	}
	request, err := f.request(q.Params, args)
	if err != nil {
		return err
	}
	call, err := datadir.NewQueries(t.Plan).Prepare(request)
	switch {
	case err != nil:
		return err
	case at != nil:
		return call.AsOf(ctx, t, *at, w)
	}
	return call.Latest(ctx, t, f.timeout, w)
}
