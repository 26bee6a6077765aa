package engine

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/deadletter"
)

// DeadTarget is a dead-letter queue: kafka.Cluster.DeadLetters, filesink.DeadLetters, sqlsink.PostgresDeadLetters,
// sqlsink.SQLiteDeadLetters, or your own [Target].
type DeadTarget = Target[*deadletter.Letter]

// LettersReader is a DeadTarget that can be read back, which the command deadletters needs.
type LettersReader interface {
	ReadLetters(ctx context.Context, env emitter.Env, pipeline string, yield func(*deadletter.Letter) error) error
}

// DeadLetters sends each bad record to a dead-letter queue with its original bytes, its location and the cause, with
// the same guarantee as [To]. Late records and those too far in the future go there too, instead of to the state
// _rejected. The pipeline stops when bad records exceed its [DeadLimit].
func DeadLetters(target DeadTarget) PipelineOption {
	return func(p *Pipeline) {
		if p.dead == nil {
			p.dead = &deadDef{}
		}
		p.dead.target = target
	}
}

// DeadLimit bounds how many bad records may become dead letters before the pipeline stops. Late and future records do
// not count.
type DeadLimit struct {
	// Count is the maximum number of bad records in the period Within. Share is their maximum fraction of the records
	// read in that period, above 0 and at most 1; up to 10 records never exceed it. The defaults are 1,000 and 0.01,
	// and exceeding either stops the pipeline. If only one is set, the other does not apply.
	Count int64
	Share float64
	// Within is the period, in batch time. Default: one hour.
	Within time.Duration
}

// WithDeadLimit sets the limit of DeadLetters.
func WithDeadLimit(l DeadLimit) PipelineOption {
	return func(p *Pipeline) {
		if l.Count < 0 || l.Within < 0 || !(l.Share >= 0 && l.Share <= 1) {
			p.errorf("DeadLimit: a value is out of range in %+v", l)
		}
		if p.dead == nil {
			p.dead = &deadDef{}
		}
		p.dead.limit = plan.DeadLimit{Count: l.Count, Share: l.Share, Within: l.Within}
	}
}

// OnBadRecord overrides the pipeline's bad-record policy for the operator that produced s. It is allowed wherever
// [Stream.Name] is. To get dead letters from some operators only, pass both the options [OnBadRecord] and [DeadLetters]
// to the pipeline.
func (s Stream[T]) OnBadRecord(policy Policy) Stream[T] {
	s.p.setStepPolicy(&s.n.stepName, policy)
	return s
}

func (p *Pipeline) setStepPolicy(n *stepName, policy Policy) {
	step := &n.step
	switch {
	case p.outer != nil:
		p.errorf("OnBadRecord: a query has no bad-record policy: a call fails if any of its steps fails")
	case n.kind == "":
		p.errorf("OnBadRecord(%s): it must directly follow an operator that Name can name; others use the pipeline's policy", policy)
	case slices.ContainsFunc(p.policies, func(o stepPolicy) bool { return o.step == step }):
		p.errorf("OnBadRecord(%s): %s already has a policy", policy, *step)
	default:
		p.policies = append(p.policies, stepPolicy{step, policy})
	}
}

// stepPolicy is an operator's own policy.
type stepPolicy struct {
	step   *string // a pointer, because Stream.Name may rename the step later
	policy Policy
}

func (p *Pipeline) stepPolicies() (all plan.StepPolicies) {
	for _, s := range p.policies {
		all = append(all, plan.StepPolicy{Step: *s.step, OnBad: s.policy})
	}
	return all
}

// deadDef holds the dead-letter options.
type deadDef struct {
	target DeadTarget // nil: only a limit was set
	limit  plan.DeadLimit
	sink   *sinkDef
}

// checkDead applies the defaults of the bad-record policy and the dead-letter limit, and reports conflicting options.
func (p *Pipeline) checkDead() []error {
	wrong := func(remedy, format string, args ...any) []error {
		return []error{batch.NewError(batch.Permanent, batch.CodeConfiguration, "", fmt.Errorf(format, args...), remedy)}
	}
	steps := p.stepPolicies()
	for _, s := range steps {
		if s.Step == "decode" || s.Step == "peek" {
			return wrong("give it another name", "OnBadRecord: the operator named %q has the same name as a built-in step", s.Step)
		}
	}
	if p.dead == nil {
		if p.onBad == plan.DeadLetter || steps.Dead() {
			return wrong("add engine.DeadLetters", "OnBadRecord(DeadLetter): no dead-letter target is set")
		}
		return nil
	}
	switch {
	case p.dead.target == nil:
		return wrong("add engine.DeadLetters", "WithDeadLimit: no dead-letter target is set")
	case p.policySet && p.onBad != plan.DeadLetter && !steps.Dead():
		return wrong("remove one of the options", "DeadLetters: with OnBadRecord(%s) no record would become a dead letter", p.onBad)
	}
	for _, d := range p.sinks {
		if d.plan.Name == plan.DeadLettersSink && d != p.dead.sink {
			return wrong("give it another name", "the sink name %q is reserved for dead letters", d.plan.Name)
		}
	}
	if !p.policySet {
		p.onBad = plan.DeadLetter
	}
	p.dead.limit = p.dead.limit.WithDefaults()
	return nil
}

// planDead adds dead letters and their sink to the plan.
func (p *Pipeline) planDead(pl *plan.Plan) {
	d := p.dead
	if d == nil {
		return
	}
	t := d.target
	d.sink = addSink(p, plan.DeadLettersSink, t)
	p.defineFlow(nil, "dead letters", t.Describe())
	p.text = append(p.text, fmt.Sprintf("dead letters: %s, %s", t.Describe(), d.limit.Definition()))
	pl.Lines = append(slices.Clip(pl.Lines), fmt.Sprintf("dead letters: %s; at most %s", t.Describe(), d.limit))
	pl.DeadLetters = &plan.DeadLetters{Limit: d.limit, Encode: func(l *deadletter.Letter, r *sink.Record) (err error) {
		defer func() {
			if v := recover(); v != nil {
				err = panicError(v)
			}
		}()
		return t.Encode(l, r)
	}}
	if lr, ok := t.(LettersReader); ok {
		pl.DeadLetters.Read = func(ctx context.Context, env plan.Env, yield func(*deadletter.Letter) error) error {
			return lr.ReadLetters(ctx, env, p.name, yield)
		}
	}
}
