package plandiff

import (
	"slices"
	"testing"
)

func TestLedgerStepsKeepTheirText(t *testing.T) {
	for text, step := range map[string]LedgerStep{
		"in place":                         {Action: ActionInPlace},
		"declared as change-1":             {Action: ActionDeclared, Name: "change-1"},
		"drop sales.Order Items":           {Action: ActionDrop, Name: "sales.Order Items"},
		"rebuild in place":                 {Action: ActionRebuild, Name: "in place"},
		"rename a=b":                       {Action: ActionRename, Old: "a", Name: "b"},
		"rename source x=source":           {Action: ActionRename, Old: "source x", Name: "source"},
		`rename "source:a"=b`:              {Action: ActionRename, Old: `"source:a"`, Name: "b"},
		`rename source:"a""=b".c="="`:      {Action: ActionRenameSource, Old: `"a""=b".c`, Name: `"="`},
		"correct column-types in log in x": {Action: ActionCorrect, Correction: "column-types", Name: "log in x"},
		"accept":                           {Action: ActionAccept},
		"rename without a sign":            {Action: "rename without a sign"},
		`accept source "a: b (feeds c)": input: was x, is y (feeds v)`: {
			Action: ActionAccept, Kind: Source, Name: `"a: b (feeds c)"`, Difference: "input: was x, is y", Feeds: " (feeds v)",
		},
	} {
		if got := step.String(); got != text {
			t.Errorf("%#v is encoded as %q, want %q", step, got, text)
		}
		if got := DecodeSteps([]string{text})[0]; got != step {
			t.Errorf("%q is decoded as %#v, want %#v", text, got, step)
		}
	}
}

func TestWithoutInternalsKeepsViewsThatAreNamedLikeCompanions(t *testing.T) {
	named := []string{
		"in place", "drop app", "drop app.log", "begin app.history", "alter app.seen", "rebuild a b c",
		"drop top.0123456789abcdef",
	}
	internal := []string{
		"drop app.copies", "drop app.log.copies", "rebuild a b c.copies", "drop join.0123456789abcdef.index",
		"backfill groups.0123456789abcdef", "check v.failing.rows", "copy v.inputs", "drop top.0123456789abcdef.copies",
	}
	if got := WithoutInternals(slices.Concat(named, internal)); !slices.Equal(got, named) {
		t.Errorf("got %q, want %q", got, named)
	}
}
