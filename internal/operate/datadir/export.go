package datadir

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/txstate"
)

// Exported describes positions that were written to one mirror.
type Exported struct {
	Name       string
	Partitions int
	Txid       batch.Txid
}

// ExportToGroup overwrites the offsets of a consumer group with the positions in head. An empty group means each
// source's own group, and an empty source means all Kafka sources. It returns what was written, even if it then fails.
func ExportToGroup(ctx context.Context, t *Target, head *Head, group, source string) (done []Exported, err error) {
	if source == "" && group != "" {
		if err := oneReader(head, group); err != nil {
			return nil, err
		}
	}
	var busy []string // the groups that the running pipeline writes
	if head.Running {
		if busy, err = ownGroups(ctx, t.Plan); err != nil {
			return nil, err
		}
	}
	for _, s := range t.Plan.Sources {
		if s.Exporter == nil || source != "" && s.ID != source {
			continue
		}
		m, err := s.Exporter(quiet(), group)
		if err != nil {
			return done, err
		}
		positions := head.of(s.ID, false)
		e, ok := m.(txstate.Exporting)
		switch name := groupOf(m, s); {
		case slices.Contains(busy, name):
			err = errExportRunning(t.Plan, name)
		case !ok:
			err = fmt.Errorf("%s does not support export", m.Name())
		default:
			err = patiently(ctx, func() error { return e.Export(ctx, head.Txid, head.Epoch, positions) })
		}
		if err == nil {
			done = append(done, Exported{m.Name(), len(positions), head.Txid})
		}
		if err := errors.Join(err, closeMirror(ctx, m)); err != nil {
			return done, err
		}
	}
	if len(done) == 0 {
		return nil, errNoKafka(t.Plan.Name)
	}
	return done, nil
}

// ExportToZooKeeper overwrites the status document of a stopped pipeline in ZooKeeper.
func ExportToZooKeeper(ctx context.Context, t *Target, head *Head) (Exported, error) {
	if t.Plan.Coordination == nil {
		return Exported{}, cmdline.UsageErrorf("pipeline %s names no ZooKeeper", t.Plan.Name)
	}
	if head.Running {
		return Exported{}, errExportRunning(t.Plan, t.Plan.Coordination.Describe)
	}
	db, err := t.open(ctx, t.Dir)
	if err != nil {
		return Exported{}, err
	}
	name, at, err := run.ExportRecord(ctx, t.Plan, db, quiet())
	return Exported{name, len(at.Positions), at.Txid}, errors.Join(err, db.Close())
}

func errNoKafka(pipeline string) error {
	return cmdline.UsageErrorf("pipeline %s has no such source that reads Kafka: there is nothing for a consumer group", pipeline)
}

func errExportRunning(pl *plan.Plan, what string) error {
	return fmt.Errorf("pipeline %s is running and writes %s itself: stop it, then export", pl.Name, what)
}

// ownGroups returns the names of the groups that a pipeline's sources write.
func ownGroups(ctx context.Context, pl *plan.Plan) ([]string, error) {
	var names []string
	for _, s := range pl.Sources {
		if s.Mirror == nil {
			continue
		}
		m, err := s.Mirror(quiet())
		if err != nil {
			return nil, err
		}
		if m == nil {
			continue
		}
		names = append(names, groupOf(m, s))
		if err := closeMirror(ctx, m); err != nil {
			return nil, err
		}
	}
	return names, nil
}

// groupOf returns the name of a mirror of s without the part that names the source.
func groupOf(m txstate.Mirror, s *plan.Source) string {
	return strings.TrimSuffix(m.Name(), ", source "+s.ID)
}

// oneReader refuses to export two sources of one topic to the same group.
func oneReader(st *Head, group string) error {
	readers := map[string]string{}
	for _, p := range st.Positions {
		if other, ok := readers[p.Topic]; ok && other != p.Source && p.Topic != "" {
			return cmdline.UsageErrorf("sources %s and %s both read topic %s: group %s can hold the offsets of one of them; choose it with --source", other, p.Source, p.Topic, group)
		}
		readers[p.Topic] = p.Source
	}
	return nil
}
