package upgrade

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// sinkDefaultSteps concern what sinks write if they lack a setting.
var sinkDefaultSteps = []step{
	{
		name: "sink-deletes", version: txstate.Semantics10, examine: missedDeletes,
		cause: "did not send the deletes of a stream to a sink with a key",
	},
	{
		name: "bytea-keys", version: txstate.Semantics10, examine: hexadecimalKeys,
		cause: "wrote a bytea into the key of a record as hexadecimal text",
	},
	{
		name: "bytea-headers", version: txstate.Semantics10, examine: hexadecimalHeaders,
		cause: "wrote a bytea into a header as hexadecimal text",
	},
}

// changedSinks names the stored sinks whose traits match, and whose descriptions differ from the stored ones.
func (s *Store) changedSinks(matches func(plan.SinkTraits) bool) (names []string) {
	if s.Head.Txid == 0 && len(s.Head.Recorded) == 0 { // nothing has been written
		return nil
	}
	for _, sink := range s.Plan.Sinks {
		if !matches(s.Plan.SinkTraits[sink.Name]) {
			continue
		}
		was := flowText(s.Definition, sink.Name)
		if was != "" && was != flowText(s.Plan.Definition, sink.Name) {
			names = append(names, sink.Name)
		}
	}
	return names
}

// flowText returns the description of a sink, or "" if the definition lacks the sink.
func flowText(d *plan.Definition, sink string) string {
	i := slices.IndexFunc(d.Flows, func(f plan.Flow) bool { return f.Name == plan.SinkFlow(sink) })
	if i < 0 {
		return ""
	}
	return d.Flows[i].Text
}

// missedDeletes refuses the sinks that begin to upsert. Their destinations may have rows that only the user can allow to be
// deleted.
func missedDeletes(_ context.Context, s *Store) (found Finding, _ error) {
	found.Sinks = s.changedSinks(func(t plan.SinkTraits) bool {
		return t.ImpliedUpsert && s.Definition.State(t.Rows) == nil
	})
	if len(found.Sinks) == 0 {
		return found, nil
	}
	var states []string
	for _, name := range found.Sinks {
		states = append(states, s.Plan.SinkTraits[name].Rows)
	}
	reset := cmdline.ResetSink(found.Sinks[0]).For(found.Sinks[1:]...).With(cmdline.DeleteExtra)
	found.Refusal = s.refusal(
		fmt.Errorf("an earlier release has sent no deletes to sink %s, so the destination may have rows that the stream "+
			"has deleted", strings.Join(found.Sinks, ", ")),
		phrase.Of("to continue without deletes, %s on the sink; to send them, %s on it and %s, and then, to delete all "+
			"rows that the stream lacks from the destination, %s",
			phrase.Set(phrase.Option("changes", "new_values")), phrase.Set(phrase.Option("changes", "upsert")),
			remedy.Migrate(cmdline.Backfill.Each(states)...), reset.Run()))
	return found, nil
}

// hexadecimalKeys refuses the sinks whose keys would change from the text of a bytea to its bytes.
func hexadecimalKeys(_ context.Context, s *Store) (found Finding, _ error) {
	found.Sinks = s.changedSinks(func(t plan.SinkTraits) bool { return t.ByteaKey })
	if len(found.Sinks) > 0 {
		found.Refusal = s.refusal(
			fmt.Errorf("this release writes the bytea in the key of %s as bytes, and not as hexadecimal text, so the keys "+
				"in the topic would change", strings.Join(found.Sinks, ", ")),
			phrase.Plain("to keep the keys, add the option encode_key = 'text'; to write bytes, add encode_key = 'kafka'"))
	}
	return found, nil
}

// hexadecimalHeaders finds the sinks whose headers change from the text of a bytea to its bytes.
func hexadecimalHeaders(_ context.Context, s *Store) (Finding, error) {
	return Finding{Sinks: s.changedSinks(func(t plan.SinkTraits) bool { return t.ByteaHeaders })}, nil
}
