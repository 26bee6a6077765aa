package kafka

import (
	"context"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/txstate"
	"github.com/tridentd/tridentd/txstate/kafkagroup"
)

var _ doctor.Checker = Source{}

// Check implements doctor.Checker. It checks the brokers, the topics and, unless the source feeds a table, the consumer
// group that mirrors the offsets.
func (s Source) Check(ctx context.Context, env doctor.Env) []doctor.Finding {
	if s.err != nil {
		return []doctor.Finding{doctor.Of("kafka", s.err)}
	}
	return Check(ctx, s.cfg, !s.unmirrored && env.Source != "", env)
}

// Check checks a source's cluster and, if the source's offsets are mirrored, their consumer group.
func Check(ctx context.Context, cfg kafka.Config, mirrored bool, env doctor.Env) []doctor.Finding {
	var opts kafka.CheckOptions
	if mirrored {
		opts.Group = groupOf(cfg, env.Pipeline)
		if env.Locked {
			opts.TransactionalID = kafkagroup.TransactionalID(env.Pipeline, env.Source)
		}
	}
	findings := kafka.Check(ctx, cfg, opts, env)
	if !mirrored {
		return findings
	}
	for _, f := range findings {
		if f.Subject == groupSubject(opts.Group) && f.Level == doctor.OK { // the group can be queried
			return append(findings, checkGroup(ctx, cfg, opts.Group, env)...)
		}
	}
	return findings
}

func groupSubject(group string) string { return "kafka group " + group }

// checkGroup compares the group's offsets with the store's. It ignores differences that the next run fixes
// automatically.
func checkGroup(ctx context.Context, cfg kafka.Config, group string, env doctor.Env) []doctor.Finding {
	m, err := NewMirror(cfg, env.Pipeline, env.Source, emitter.Env{})
	if err != nil {
		return []doctor.Finding{doctor.Of(groupSubject(group), err)}
	}
	defer m.Close(context.WithoutCancel(ctx)) //nolint:errcheck // nothing was written
	shown, err := m.(txstate.Showing).Shown(ctx)
	if err != nil {
		f := doctor.Of(groupSubject(group), phrase.FromContext(ctx).Error(err))
		f.Level = doctor.Warn // the run tries again
		return []doctor.Finding{f}
	}
	next := map[batch.Partition]int64{}
	for _, p := range env.Positions {
		next[p.Partition] = p.Next
	}
	var findings []doctor.Finding
	add := func(level doctor.Level, code batch.Code, remedy, format string, args ...any) {
		for _, f := range findings {
			if f.Code == code {
				return // report only the first partition with this problem
			}
		}
		findings = append(findings, doctor.Finding{Level: level, Subject: groupSubject(group), Code: code, Text: fmt.Sprintf(format, args...), Remedy: remedy})
	}
	for _, s := range shown {
		has, stored := next[s.Partition]
		where := fmt.Sprintf("%s-%d", s.Topic, s.Number)
		switch {
		case s.By != "":
			add(doctor.Warn, batch.CodeGroupForeign, "give each pipeline, and each other consumer, a group of its own",
				"the offset of %s, %d, was written by %s", where, s.Next, s.By)
		case env.Positions == nil && s.Txid > 0:
			add(doctor.Error, batch.CodeStoreMissing, remedy.StoreMissing.Spell(phrase.FromContext(ctx)),
				"shows that this pipeline has run up to txid %d, and the data directory is empty", s.Txid)
		case stored && s.Next > has && !env.Running:
			add(doctor.Warn, batch.CodeGroupAhead, "make sure that the pipeline doesn't run from another data directory too",
				"holds %d for %s, written at txid %d; the store is at %d", s.Next, where, s.Txid, has)
		}
	}
	return findings
}
