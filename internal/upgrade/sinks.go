package upgrade

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// sinkSteps concern what sinks have written.
var sinkSteps = []step{
	{
		name: "sink-keys", version: txstate.Semantics10, examine: narrowKeys,
		cause: "left a column out of the key of a sink if a filter or a constant determined it",
	},
	{
		name: "sink-zone", version: txstate.Semantics10, examine: ignoredTimeZone,
		cause: "ignored the time zone when a sink wrote a date or a time to another type",
	},
}

// destinationTimeout limits the wait for the description of a sink's table.
const destinationTimeout = 10 * time.Second

// outdatedSinks lists the sinks in SQL that write to the same destination as before, and have done so like release
// d8447103. That release stored no forms, and later ones marked the sinks that they went on running that way.
func (s *Store) outdatedSinks() (all []plan.QuerySink) {
	for _, is := range s.planned().Sinks {
		was := s.Definition.Sink(is.Name)
		form, isKnown := s.Definition.SinkForms[is.Name]
		if was != nil && was.Destination == is.Destination && (!isKnown || form.Outdated) {
			all = append(all, is)
		}
	}
	return all
}

// narrowKeys refuses the sinks whose unchanged queries now give them a key with more columns.
func narrowKeys(_ context.Context, s *Store) (found Finding, _ error) {
	var settings []string
	for _, is := range s.outdatedSinks() {
		was := s.Definition.Sink(is.Name)
		if !is.Upserts || !was.Upserts || was.Query != is.Query {
			continue
		}
		former := s.Plan.Definition.SinkForms[is.Name].MinimalKey
		if former != nil && len(keyOf(s.Definition, was)) <= len(former) {
			found.Sinks = append(found.Sinks, is.Name)
			settings = append(settings, fmt.Sprintf("key = '%s' to %s", strings.Join(former, ", "), is.Name))
		}
	}
	if len(found.Sinks) > 0 {
		found.Refusal = s.refusal(
			fmt.Errorf("this release derives a key with more columns for %s, so the keys in the destination would change",
				strings.Join(found.Sinks, ", ")),
			phrase.Of("to keep the keys, add the option %s; to replace them, %s",
				strings.Join(settings, ", and "), remedy.Migrate(cmdline.Rebuild.Each(found.Sinks)...)))
	}
	return found, nil
}

// keyOf names the key columns of a sink's state. For a sink that writes records, that is one column with the record's key.
func keyOf(d *plan.Definition, sink *plan.QuerySink) (names []string) {
	if rows := d.State(sink.State); rows != nil {
		for _, c := range rows.Schema.Key {
			names = append(names, c.Name)
		}
	}
	return names
}

// ignoredTimeZone finds the sinks that have written other times than they would now. It gives each stored form the zone
// that its rows have.
func ignoredTimeZone(ctx context.Context, s *Store) (found Finding, _ error) {
	outdated := s.outdatedSinks()
	forms := withoutIgnoredZones(s.Definition)
	var rekeyed []string
	for _, sink := range outdated {
		zone := s.Plan.Definition.SinkForms[sink.Name].Zone
		if zone == "" {
			continue
		}
		columns := s.zonedColumns(ctx, sink)
		if len(columns) == 0 { // the rows are the same in any zone
			form := forms[sink.Name]
			form.Zone = zone
			forms[sink.Name] = form
			continue
		}
		found.Sinks = append(found.Sinks, sink.Name)
		isZoned := func(column string) bool { return slices.Contains(columns, column) }
		if sink.Upserts && slices.ContainsFunc(keyOf(s.planned(), &sink), isZoned) {
			rekeyed = append(rekeyed, sink.Name)
		}
	}
	if len(rekeyed) > 0 {
		found.Refusal = s.refusal(
			fmt.Errorf("this release converts the times in the key of %s in the pipeline's time zone, so the keys in the "+
				"destination may change", strings.Join(rekeyed, ", ")),
			phrase.Of("to keep the keys, convert each such column to the destination's type in the query, with AT TIME ZONE 'UTC'; "+
				"to replace them, %s", remedy.Migrate(cmdline.Rebuild.Each(found.Sinks)...)))
	}
	return found, nil
}

// withoutIgnoredZones replaces each outdated form in a definition with one that has no zone. It returns the SinkForms.
func withoutIgnoredZones(d *plan.Definition) map[string]sinkport.Form {
	current := func(form sinkport.Form) sinkport.Form {
		if form.Outdated {
			form.Zone = ""
			form.Outdated = false
		}
		return form
	}
	for name, history := range d.SinkHistories { // order: the sinks are independent
		history.Former = current(history.Former)
		d.SinkHistories[name] = history
	}
	if d.SinkForms == nil {
		d.SinkForms = map[string]sinkport.Form{}
	}
	for name, form := range d.SinkForms { // order: the sinks are independent
		d.SinkForms[name] = current(form)
	}
	return d.SinkForms
}

// zonedColumns names the columns of a sink whose written values depend on the time zone. Only its table shows which those
// are. If it has none, or that cannot be read, the result has all dates and times.
func (s *Store) zonedColumns(ctx context.Context, of plan.QuerySink) (names []string) {
	if names, ok := s.askTable(ctx, of.Name); ok {
		return names
	}
	for _, c := range of.Columns {
		if c.Type == "timestamp" || c.Type == "date" {
			names = append(names, c.Name)
		}
	}
	return names
}

func (s *Store) askTable(ctx context.Context, name string) (zoned []string, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, destinationTimeout)
	defer cancel()
	i := slices.IndexFunc(s.Plan.Sinks, func(of *plan.Sink) bool { return of.Name == name })
	if i < 0 || len(s.Plan.Definition.SinkForms[name].Types) == 0 {
		return nil, false
	}
	opened, err := s.Plan.Sinks[i].Open(plan.Env{Logger: hclog.NewNullLogger()})
	if err != nil {
		return nil, false
	}
	defer opened.Close(ctx) //nolint:errcheck // it has only read
	table, ok := sinkport.As[sinkport.Zoned](opened)
	if !ok {
		return nil, false
	}
	zoned, err = table.ZonedColumns(ctx)
	return zoned, err == nil
}
