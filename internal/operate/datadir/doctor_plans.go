package datadir

import (
	"context"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/state"
)

const plansSubject = "stored plans"

// PlanFindings words the results of definition.Gains. They are only advice, so even a failure is just a warning.
func PlanFindings(pl *plan.Plan, gains []definition.Gain, err error) (all []doctor.Finding) {
	if err != nil {
		f := doctor.Of(plansSubject, pl.Speller().Error(err))
		f.Level = doctor.Warn
		return []doctor.Finding{f}
	}
	for _, g := range gains {
		all = append(all, doctor.Finding{
			Level: doctor.Warn, Subject: plansSubject, Code: doctor.CodeSlowPlan,
			Text:   "a rebuild would make " + phrase.And(g.Labels) + " cheaper to maintain",
			Remedy: g.Remedy.Spell(pl.Speller()),
		})
	}
	return all
}

// checkPlans names the views that would gain from a rebuild.
func checkPlans(ctx context.Context, t *Target, running bool) []doctor.Finding {
	if running {
		found, err := askAboutPlans(ctx, t)
		return append(found, PlanFindings(t.Plan, nil, err)...)
	}
	db, err := openOffline(ctx, t.Dir)
	if err != nil {
		return PlanFindings(t.Plan, nil, err)
	}
	defer db.Close() //nolint:errcheck // nothing was written
	gains, err := definition.Gains(ctx, db, t.Plan)
	return PlanFindings(t.Plan, gains, err)
}

// askAboutPlans takes the findings from the process that has the store open. That repeats all other checks, so it is not
// asked if it has the states of the new plans.
func askAboutPlans(ctx context.Context, t *Target) (all []doctor.Finding, _ error) {
	client, err := server.Dial(t.Dir)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	stored, err := client.States(ctx)
	if err != nil || hasStatesOf(t.Plan, stored) {
		return nil, err
	}
	found, err := client.Findings(ctx)
	for _, f := range found {
		if f.Code == doctor.CodeSlowPlan {
			all = append(all, doctor.Finding{Level: doctor.Warn, Subject: f.Subject, Code: f.Code, Text: f.Text, Remedy: f.Remedy})
		}
	}
	return all, err
}

// hasStatesOf reports whether a store has all states of a plan.
func hasStatesOf(pl *plan.Plan, stored []state.Schema) bool {
	for _, s := range pl.Definition.States {
		isSame := func(other state.Schema) bool { return reflect.DeepEqual(other, s.Schema) }
		if !slices.ContainsFunc(stored, isSame) {
			return false
		}
	}
	return true
}
