package waits

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
)

// maxNamed is the most views, and the most sinks, that a message names.
const maxNamed = 4

// describe returns Wait.Message.
func (w *Wait) describe(p *plan.Plan) string {
	subject := w.subject(p)
	if w.Step != "" {
		subject += " (" + w.Step + ")"
	}
	switch {
	case w.Err != nil:
		return fmt.Sprintf("%s: it is not known whether %ss wait: %v", subject, w.Item, w.Err)
	case w.Cause == Match:
		return subject + ": rows wait for a match in the join, which has its result as soon as the other row arrives"
	}
	return p.Speller().Sprintf("%s: %s for %s; %s%s", subject, w.items(), w.awaited(p), w.timing(), w.future())
}

// future continues a message with the items that wait because of future rows, if there are any.
func (w *Wait) future() phrase.Phrase {
	if w.Future == 0 {
		return phrase.Plain("")
	}
	counted := phrase.Of("; %s because of future rows, which do not raise the watermark", phrase.Count(w.Future, "waits", "wait"))
	hasNoOtherRows := w.Cause == Record || w.Cause != Resume && w.Watermark.IsZero() && w.Future == w.Count
	if !hasNoOtherRows {
		return counted
	}
	return phrase.Of("%s, so results stall while no other rows arrive (%s)", counted, remedy.FutureStall)
}

func (w *Wait) subject(p *plan.Plan) string {
	view := "state"
	if p.InSQL {
		view = "view"
	}
	groups := []string{listOf(view, w.Views), listOf("sink", w.Sinks)}
	return strings.Join(slices.DeleteFunc(groups, func(g string) bool { return g == "" }), ", ")
}

// listOf returns text such as "views a and b", or "" if there are no names.
func listOf(noun string, names []string) string {
	switch {
	case len(names) == 0:
		return ""
	case len(names) == 1:
		return noun + " " + names[0]
	case len(names) > maxNamed:
		names = append(names[:maxNamed-1:maxNamed-1], fmt.Sprintf("%d others", len(names)-maxNamed+1))
	}
	return noun + "s " + phrase.And(names)
}

// items returns text such as "3 open windows wait".
func (w *Wait) items() string {
	counted := phrase.Count(w.Count, w.Item+" waits", w.Item+"s wait")
	switch {
	case !w.Partial:
		return counted
	case w.Count > 0:
		return "at least " + counted
	}
	return w.Item + "s may wait"
}

// awaited completes "rows wait for".
func (w *Wait) awaited(p *plan.Plan) phrase.Phrase {
	source := phrase.Source(w.HeldBy.Source)
	switch {
	case w.Cause == Resume:
		return phrase.Plain("the pipeline to be resumed")
	case w.Cause == Batch:
		return phrase.Plain("the next batch")
	case w.Cause == Clock && w.ByBatch:
		return phrase.Plain("the clock")
	case w.Cause == Clock:
		return phrase.Of("the clock, which advances the watermark of %s while that is idle", source)
	case w.HoldsJoin:
		return phrase.Of("a later record in %s, which is idle but is a side of a join (%s)", source, remedy.SilentSide)
	case w.Cause == Record:
		return phrase.Of("a later record in %s, which is idle", source)
	case w.HeldBy.Source == "":
		return phrase.Plain("the watermark")
	case w.HeldBy.Topic == "":
		return phrase.Of("%s, which has no partition yet", source)
	}
	return phrase.Plain(p.NamePartition(w.HeldBy))
}

// timing says when the next result is due.
func (w *Wait) timing() string {
	// A row is due a nanosecond after its own time. Rounded down, that would seem to have been reached.
	due := "the next is due at " + watermark.ShortTime(w.Due.Add(time.Millisecond-1))
	if !w.Exact {
		due += " or later"
	}
	switch {
	case w.ByBatch:
		return due
	case w.Watermark.IsZero():
		return due + ", and there is no watermark yet"
	}
	return due + ", and the watermark is " + watermark.ShortTime(w.Watermark)
}
