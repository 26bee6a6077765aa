package decl

import (
	"slices"

	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/plan"
)

func deadLettersField() *setting.Field {
	return &setting.Field{
		Name: "dead_letters", Kind: setting.Object,
		Doc: "The dead-letter queue (DLQ) for `on_bad_record: dead_letter`. See " +
			"[dead-letters.md](dead-letters.md).",
		Example: "dead_letters: {kafka: {topic: orders-dead}}",
		Fields: append(connectorFields(connector.DeadLetters),
			&setting.Field{
				Name: "limit", Kind: setting.Object, Default: "1,000 or 1% within 1h",
				Doc: "Stops the pipeline when bad records exceed `count` or `share`. If only one is set, the other " +
					"is unlimited. Late and future rows do not count.",
				Fields: []*setting.Field{
					{
						Name: "count", Kind: setting.Int, Min: 1, Default: "1,000",
						Doc: "The maximum number of dead letters.",
					},
					{
						Name: "share", Kind: setting.Share, Default: "1%", Example: "share: 0.5%",
						Doc: "The maximum fraction of records read from all sources. Up to 10 dead letters never " +
							"exceed it.",
					},
					{
						Name: "within", Kind: setting.Duration, Min: 1, Default: "1h",
						Doc: "The period counted, in batch time.",
					},
				},
			},
		),
	}
}

// DeadLetters is `dead_letters`.
type DeadLetters struct {
	Sink  *Sink // named plan.DeadLettersSink; it takes no rows from streams
	Limit plan.DeadLimit
}

// deadLettersOf reads `dead_letters`. It returns nil if n is nil.
func deadLettersOf(n *setting.Node) *DeadLetters {
	if n == nil {
		return nil
	}
	d := &DeadLetters{Sink: &Sink{Name: plan.DeadLettersSink, At: n.KeyAt}}
	d.Sink.Connector, d.Sink.Settings = n.Operator()
	l := n.Get("limit")
	if c := l.Get("count"); c != nil {
		d.Limit.Count = c.Int
	}
	if c := l.Get("share"); c != nil {
		d.Limit.Share = c.Share
	}
	if c := l.Get("within"); c != nil {
		d.Limit.Within = c.Duration
	}
	d.Limit = d.Limit.WithDefaults()
	return d
}

// DeadLetterUse is a place in a file that has the policy dead_letter.
type DeadLetterUse struct {
	What string // names it in messages; empty if there is no such place
	At   diag.Pos
}

// CheckDeadLetters checks that the file has `dead_letters` exactly if something has that policy. step is the first step
// of the computation that has it. incomplete says that invalid sources or streams have been left out.
func (d *Declaration) CheckDeadLetters(r *diag.Reporter, step DeadLetterUse, incomplete bool) {
	use := step
	if i := slices.IndexFunc(d.Sources, func(s *Source) bool { return s.OnBad == plan.DeadLetter }); i >= 0 {
		use = DeadLetterUse{What: phrase.Source(d.Sources[i].Name).Spell(r.Speller), At: d.Sources[i].At}
	}
	if d.Dead == nil {
		if use.What != "" && !d.Settings.Has("dead_letters") {
			r.Advise(use.At, phrase.Of("%s, or %s",
				phrase.Global("dead_letters.kafka.topic", "…"), phrase.Global("dead_letters.file.dir", "…")),
				"%s has the policy dead_letter, but dead_letters is not configured", use.What)
		}
		return
	}
	at := d.Dead.Sink.At
	if use.What == "" && !incomplete {
		r.Advise(at, phrase.Set(phrase.Global("on_bad_record", "dead_letter")),
			"dead_letters is unused: no %s has the policy dead_letter",
			phrase.ByLanguage{YAML: "source or step", SQL: "table"})
	}
	for _, s := range d.Sinks {
		if s.Name == plan.DeadLettersSink {
			r.Add(s.At, "give it another name", "this sink name is reserved for the dead letters (line %d)", at.Line)
		}
	}
}
