package datadir

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/client/storm"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/reset"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// ImportOptions configures PlanImport.
type ImportOptions struct {
	Origin Origin
	// Source restricts the import to one source, if it is set.
	Source string
	// Topics restricts the positions taken from the origin, if it is set. Other topics start where their source says.
	Topics []string
	// SkipGone starts a partition at its first available offset if retention has deleted the imported one.
	SkipGone bool
	// States maps names of states to files with their initial rows, one JSON object per line.
	States      map[string]string
	StateFormat storm.Format
	// Timeout bounds the queries to the origin and the sources.
	Timeout time.Duration
}

// ImportMove is the first position of one partition. To is greater than From if deleted offsets are skipped.
type ImportMove struct {
	Move
	LogEnd int64           // -1 if unknown
	Found  *storm.Position // nil if the origin does not know the partition
}

// Import is the planned first ledger entry of a pipeline.
type Import struct {
	Moves  []ImportMove // in partition order
	States []compute.ImportedState

	target *Target
	origin string
}

// PlanImport reads the origin and the files of rows, and validates them against the sources and states of a pipeline
// that has never run. It writes nothing.
func PlanImport(ctx context.Context, t *Target, o ImportOptions) (*Import, error) {
	switch head, err := ReadHead(ctx, t); {
	case err != nil:
		return nil, err
	case head.Running:
		return nil, fmt.Errorf("pipeline %s is running: import requires a pipeline that has never run", t.Plan.Name)
	case head.Txid > 0 || len(head.Positions) > 0:
		return nil, cmdline.UsageErrorf("pipeline %s has begun: %s is at txid %d. Import into another --data; or set its positions "+
			"by offsets reset; or remove %[2]s, if what it holds isn't wanted. To keep its results and take the offsets "+
			"of a group, use offsets reset --to group:NAME", t.Plan.Name, t.Dir, head.Txid)
	}
	if err := pebblestate.CheckAside(t.Dir); err != nil {
		return nil, err
	}
	moves, err := o.positions(ctx, t)
	if err != nil {
		return nil, cmdline.UsageIfConfiguration(err)
	}
	states, err := importedStates(t.Plan, o.States, o.StateFormat, moves)
	if err != nil {
		return nil, err
	}
	return &Import{Moves: moves, States: states, target: t, origin: o.Origin.String()}, nil
}

// Apply creates the store and writes the positions and rows as txid 1. It fails if the pipeline has run since
// PlanImport.
func (im *Import) Apply(ctx context.Context) (txstate.Entry, error) {
	t := im.target
	o := pebblestate.Options{Dir: t.Dir, Pipeline: t.Plan.Name, Shards: plan.DefaultShards, CreateIfMissing: true}
	db, err := pebblestate.Open(ctx, o)
	if err != nil {
		return txstate.Entry{}, cmdline.UsageIfConfiguration(err)
	}
	in := reset.Initial{From: im.origin, States: im.States}
	for i := range im.Moves {
		in.Moves = append(in.Moves, im.Moves[i].toWrite())
	}
	var e txstate.Entry
	if err = t.gatherToChange(ctx, db); err == nil {
		e, err = reset.Import(ctx, t.Plan, db, in, time.Now())
	}
	return e, cmdline.UsageIfConfiguration(errors.Join(err, db.Close()))
}

// positions queries the origin and the sources, and determines where each partition starts.
func (o *ImportOptions) positions(ctx context.Context, t *Target) ([]ImportMove, error) {
	ctx, cancel := WithTimeout(ctx, o.Timeout)
	defer cancel()
	sources, err := t.sources(o.Source)
	if err != nil {
		return nil, err
	}
	if err := refuseCarried(ctx, t.Plan, sources); err != nil {
		return nil, err
	}
	left, err := o.Origin.read(ctx, t.Plan.Name, sources)
	if err != nil {
		return nil, err
	}
	left.Positions = slices.DeleteFunc(left.Positions, func(p storm.Position) bool {
		return len(o.Topics) > 0 && !slices.Contains(o.Topics, p.Topic)
	})
	if len(left.Positions) == 0 && !o.fromStart() {
		return nil, cmdline.UsageErrorf("%s knows no topic of --topic %s", o.Origin, strings.Join(o.Topics, ","))
	}
	return o.match(left.Positions, exec.Survey(ctx, sources, nil, emitter.SurveyQuery{}))
}

func (o *ImportOptions) fromStart() bool {
	_, ok := o.Origin.(FromStart)
	return ok
}

// topicPartition identifies a partition as an origin does, without a source.
type topicPartition struct {
	topic     string
	partition int32
}

// match assigns the origin's positions to the partitions of the sources. If one partition of a source gets a position,
// all of them do: a run would take the others for newly added partitions, and read them from the beginning.
func (o *ImportOptions) match(positions []storm.Position, sources []exec.Surveyed) ([]ImportMove, error) {
	streams := map[topicPartition][]*storm.Position{}
	for i, p := range positions {
		at := topicPartition{p.Topic, p.Partition}
		streams[at] = append(streams[at], &positions[i])
	}
	// If several Trident streams read a partition, a source continues the one that has its name.
	found := func(s *emitter.Survey) *storm.Position {
		all := streams[topicPartition{s.Topic, s.Number}]
		for _, p := range all {
			if len(all) == 1 || p.Stream == s.Source {
				return p
			}
		}
		return nil
	}
	reader := map[*storm.Position]string{} // the source that takes each position
	var moves []ImportMove
	var errs []error
	for _, source := range sources {
		if source.Err != nil {
			errs = append(errs, source.Err)
			continue
		}
		known := o.fromStart()
		for _, s := range source.Parts {
			at := found(&s)
			if at == nil {
				continue
			}
			if other, ok := reader[at]; ok {
				errs = append(errs, cmdline.UsageErrorf("sources %s and %s both read %s-%d: choose one with --source",
					other, s.Source, s.Topic, s.Number))
			}
			known, reader[at] = true, s.Source
		}
		if !known {
			continue // the first run starts this source as usual
		}
		for i, s := range source.Parts {
			m, err := o.move(&source.Parts[i], found(&s))
			if err != nil {
				errs = append(errs, err)
			}
			moves = append(moves, m)
		}
	}
	if len(errs) > 0 {
		return nil, few(errs)
	}
	for i, p := range positions {
		switch _, ok := reader[&positions[i]]; {
		case ok:
		case len(streams[topicPartition{p.Topic, p.Partition}]) > 1:
			errs = append(errs, cmdline.UsageErrorf("several streams read %s-%d: name the source that continues stream %s after "+
				"it, or remove %[3]s from --spout-id", p.Topic, p.Partition, p.Stream))
		default:
			errs = append(errs, batch.NewError(batch.Permanent, batch.CodeConfiguration, "import",
				fmt.Errorf("%s refers to %s-%d, which no source of the pipeline reads", p.From, p.Topic, p.Partition),
				"name the pipeline's topics with --topic, if the others aren't wanted; or correct the pipeline's sources"))
		}
	}
	sorting.Sort(moves, func(a, b ImportMove) int { return a.Compare(b.Partition) })
	return moves, few(errs)
}

// move determines where one partition starts, and checks that the offset is available. found may be nil.
func (o *ImportOptions) move(s *emitter.Survey, found *storm.Position) (ImportMove, error) {
	from := s.Begin
	if found != nil {
		from = found.Next
	}
	m := ImportMove{Move{s.Partition, from, max(from, s.Start), s.Identity}, s.LogEnd, found}
	refuse := func(remedy, format string, args ...any) error {
		err := batch.NewError(batch.Permanent, batch.CodeOutOfRange, "import", fmt.Errorf(format, args...), remedy)
		return err.At(s.Partition, from)
	}
	switch {
	case s.Err != nil:
		return m, s.Err
	case from < s.Start && !o.SkipGone:
		return m, refuse("pass --skip-gone to begin at the earliest available offset; the deleted records are never processed",
			"%s were to be processed next and are gone: the earliest available offset is %d", phrase.Records(s.Start-from), s.Start)
	case s.LogEnd >= 0 && from > s.LogEnd:
		return m, refuse("check that this is the cluster, and the topic, that the topology read",
			"it is beyond the end offset, %d", s.LogEnd)
	}
	return m, nil
}

// refuseCarried refuses an empty data directory if a consumer group or ZooKeeper holds a txid of this pipeline. The
// imported ledger would be behind its own mirrors.
func refuseCarried(ctx context.Context, pl *plan.Plan, sources []*plan.Source) error {
	var makers []func(plan.Env) (txstate.Mirror, error)
	for _, s := range sources {
		makers = append(makers, s.Mirror)
	}
	if pl.Coordination != nil {
		makers = append(makers, pl.Coordination.Record)
	}
	for _, open := range makers {
		if open == nil {
			continue
		}
		m, err := open(quiet())
		if err != nil || m == nil {
			return err
		}
		var carried []txstate.Carried
		err = patiently(ctx, func() (err error) {
			carried, err = m.Carried(ctx)
			return err
		})
		name := m.Name()
		cerr := closeMirror(ctx, m)
		if err == nil {
			err = cerr
		}
		if err != nil {
			return err
		}
		var txid batch.Txid
		for _, c := range carried {
			txid = max(txid, c.Txid)
		}
		if txid > 0 {
			return batch.NewError(batch.Permanent, batch.CodeStoreMissing, "import",
				fmt.Errorf("the data directory is empty, but %s holds txid %d of pipeline %s: it has run before", name, txid, pl.Name),
				"pass the right --data; or, to start over, first delete what is stored there, or use another pipeline name or group")
		}
	}
	return nil
}
