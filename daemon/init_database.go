package daemon

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/client/pgsource"
	"github.com/tridentd/tridentd/internal/lang/starter"
	"github.com/tridentd/tridentd/internal/operate/datadir"
)

// resemblesDatabase matches the ways to name a database that init does not take, such as those of JDBC and SQLAlchemy.
var resemblesDatabase = regexp.MustCompile(`(?i)postgres.*://|\b(host|dbname)=.* `)

func isDatabaseURL(arg string) bool {
	return strings.HasPrefix(arg, "postgres://") || strings.HasPrefix(arg, "postgresql://")
}

// allViews is the pattern that applies when --views has no value.
const allViews = "*.*"

// takeViewPatterns moves the patterns of --views from args to f.views, and returns the remaining arguments. The flag's
// value is optional, so the parser treats a pattern as a positional argument unless it is written as --views=PATTERN.
func (f *initFlags) takeViewPatterns(cmd *cobra.Command, args []string) (rest []string, err error) {
	if !slices.Contains(f.views, allViews) || !slices.ContainsFunc(args, isDatabaseURL) || len(args) == 1 {
		return args, nil
	}
	f.views = slices.DeleteFunc(f.views, func(pattern string) bool { return pattern == allViews })
	for _, arg := range args {
		if arg == "" || resemblesDatabase.MatchString(arg) {
			rest = append(rest, arg)
		} else if err := cmd.Flags().Set("views", arg); err != nil {
			return nil, err
		}
	}
	return rest, nil
}

// forDatabase writes the file for a PostgreSQL database. No message may repeat the URL, which can have a password.
func (f *initFlags) forDatabase(cmd *cobra.Command, url string) error {
	ctx, cancel := datadir.WithTimeout(cmd.Context(), f.timeout)
	defer cancel()
	schema, err := f.readSchema(ctx, url)
	if err != nil {
		return err
	}
	d := starter.Database{Name: cmp.Or(f.name, pipelineName(schema.Database)), Schema: schema, Validate: starter.Validate}
	d.IgnoreRowSecurity = f.ignoreRowSecurity
	d.File = d.Name + ".sql"
	if f.writesNamedFile() {
		d.Name, d.File = cmp.Or(f.name, pipelineName(stem(f.output))), f.output
	}
	var written starter.Written
	if f.follow {
		written = d.Following(f.views)
	} else if written, err = d.SQL(); err != nil {
		return err
	}
	for _, note := range written.Notes {
		fmt.Fprintf(cmd.ErrOrStderr(), "note: %s\n", note)
	}
	if written.Summary != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), written.Summary)
	}
	return f.write(cmd, d.File, written.Text, written.Commands)
}

// readSchema describes the tables and views that the flags select.
func (f *initFlags) readSchema(ctx context.Context, url string) (*pgsource.Schema, error) {
	for _, pattern := range slices.Concat(f.tables, f.excluded, f.views) {
		if _, err := path.Match(pattern, ""); err != nil {
			return nil, cmdline.UsageErrorf("%q is not a valid pattern of names; write it as orders, sales.orders or 'sales.*'", pattern)
		}
	}
	unused := slices.Concat(f.tables, f.excluded)
	var wanted pgsource.Selection
	wanted.Table = func(table relname.Name, needed bool) bool {
		matches := func(pattern string) bool { return pgsource.Matches(pattern, table) }
		unused = slices.DeleteFunc(unused, matches)
		isReserved := pgsource.IsOwnTable(table.Name) || strings.HasPrefix(table.Name, "tridentd_") && !needed
		if isReserved && !slices.Contains(f.tables, table.String()) {
			return false
		}
		selected := needed || len(f.tables)+len(f.views) == 0 || slices.ContainsFunc(f.tables, matches)
		return selected && !slices.ContainsFunc(f.excluded, matches)
	}
	unusedViews := slices.Clone(f.views)
	if f.views != nil {
		wanted.View = func(view relname.Name) bool {
			matches := func(pattern string) bool { return pgsource.Matches(pattern, view) }
			unusedViews = slices.DeleteFunc(unusedViews, matches)
			return slices.ContainsFunc(f.views, matches)
		}
	}
	schema, err := pgsource.Database{URL: url}.ReadSchema(ctx, wanted)
	switch {
	case err != nil:
		return nil, err
	case f.follow: // a later migration may create the views
	case slices.Contains(unusedViews, allViews):
		return nil, cmdline.UsageErrorf("the database %s has no views; without --views, init declares its tables", schema.Database)
	case len(unusedViews) > 0:
		return nil, cmdline.UsageErrorf("--views %s matches no view of the database %s; names are case-sensitive, and the default "+
			"schema is public", unusedViews[0], schema.Database)
	case len(unused) > 0:
		flag := "--exclude-table"
		if slices.Contains(f.tables, unused[0]) {
			flag = "--table"
		}
		return nil, cmdline.UsageErrorf("%s %s matches no table of the database %s; names are case-sensitive, the default schema "+
			"is public, and partitions are read through their parent", flag, unused[0], schema.Database)
	case len(schema.Tables) == 0 && f.views != nil:
		return nil, cmdline.UsageErrorf("these views read no table that can be declared; select other views, or add one with --table")
	case len(schema.Tables) == 0:
		return nil, cmdline.UsageErrorf("the database %s has no table to read; check the URL and --exclude-table", schema.Database)
	}
	return schema, nil
}
