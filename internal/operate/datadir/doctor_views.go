package datadir

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/staleness"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/server"
)

// viewCodes has the statuses of tridentd.views that doctor reports. Drifts and loads have findings of their own.
var viewCodes = map[staleness.Condition]batch.Code{
	staleness.Failed:    batch.CodeViewFailed,
	staleness.Suspended: batch.CodeSuspended,
	staleness.Held:      batch.CodeUnavailable,
	staleness.Stale:     batch.CodeStale,
}

const remedyForView = "remove the cause, and it recovers without a restart"

// viewFindings reports the views and sinks of a running pipeline. They are warnings, because the others continue.
func viewFindings(views []server.ViewStatus) (all []doctor.Finding) {
	for _, v := range views {
		status := staleness.Condition(v.Status)
		f := doctor.Finding{
			Level: doctor.Warn, Subject: v.Name, Code: viewCodes[status],
			Text: v.Status + ": " + cmp.Or(v.Cause, "the pipeline lags"), Remedy: remedyForView,
		}
		if f.Code != "" {
			all = append(all, f)
		}
	}
	return all
}

// refusedViews returns the views and sinks that a plan's import has left out, with the status that a run gives them.
func refusedViews(p *plan.Plan) (all []server.ViewStatus) {
	if p.Import() == nil {
		return nil
	}
	for _, r := range p.Outline.Relations {
		switch {
		case r.Held != "":
			all = append(all, server.ViewStatus{Name: r.Name, Status: string(staleness.Held), Cause: r.Held})
		case r.Refused:
			all = append(all, server.ViewStatus{Name: r.Name, Status: string(staleness.Failed), Cause: "it " + r.Unreadable})
		}
	}
	return all
}

// trialSource is a plan.ViewSource that can read a database which is not set up for replication.
type trialSource interface{ AssumePublished() }

// CheckFollowed compiles a pipeline with the views that its database has now. It only reads the database's catalog, and
// ignores the store. Whatever a run would leave out is an error.
func CheckFollowed(ctx context.Context, p *plan.Plan) ([]doctor.Finding, error) {
	if p.Following.Views == nil {
		return nil, cmdline.UsageErrorf("the pipeline does not set connections.postgres.views; " +
			"to compare its tables with the database, run tridentd doctor")
	}
	source := p.Following.Views.Open()
	defer source.Close()
	if trial, ok := source.(trialSource); ok {
		trial.AssumePublished()
	}
	found, err := source.Read(ctx)
	if err != nil {
		return nil, err
	}
	imported, err := p.Importing(found)
	if err != nil {
		return nil, err
	}
	return importFindings(imported), nil
}

func importFindings(p *plan.Plan) (all []doctor.Finding) {
	fail := func(subject string, code batch.Code, text, remedy string) {
		all = append(all, doctor.Finding{Level: doctor.Error, Subject: subject, Code: code, Text: text, Remedy: remedy})
	}
	i := p.Import()
	if len(i.Views) == 0 && len(i.Refused) == 0 {
		fail("postgres", doctor.CodeNoMatch, "no view matches connections.postgres.views",
			"apply the migrations first, or correct the URL or the patterns")
	}
	for _, name := range i.Views {
		if r := p.Outline.Relation(name); r != nil && !r.Refused {
			all = append(all, doctor.Finding{Subject: name, Text: "can be followed"})
		}
	}
	for _, v := range refusedViews(p) {
		fail(v.Name, viewCodes[staleness.Condition(v.Status)], v.Cause, "")
	}
	for _, cause := range slices.Sorted(maps.Values(i.Omitted)) { // an index has no status
		if !slices.ContainsFunc(all, func(f doctor.Finding) bool { return strings.HasSuffix(f.Text, cause) }) {
			fail(p.Outline.File, batch.CodeConfiguration, "a statement is left out: "+cause, "")
		}
	}
	return all
}
