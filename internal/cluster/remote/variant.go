package remote

import (
	"sync"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
)

// The plan.Choices depend on the master's store. A worker compiles its plan before it knows them, so the master sends
// them with each job.

// jobHead encodes the header of a run's first call to a slot, which carries the plan's choices.
func jobHead(p *plan.Plan) []byte {
	b := enc.AppendList([]byte{opJob}, p.Choices.Copies, enc.AppendString)
	b = enc.AppendList(b, p.Choices.Separate, enc.AppendString)
	b = enc.AppendList(b, p.Choices.KeptEmptyTexts, enc.AppendString)
	b = enc.AppendList(b, p.Choices.Joins.Indexes, appendJoinIndex)
	b = enc.AppendList(b, p.Choices.Joins.Private, enc.AppendString)
	b = enc.AppendList(b, p.Choices.KeptDefaults, func(b []byte, k plan.KeptDefault) []byte {
		return enc.AppendString(enc.AppendString(enc.AppendString(b, k.Sink), k.What), k.Fields)
	})
	b = enc.AppendList(b, p.Choices.PresumedColumns, func(b []byte, c plan.SourceColumn) []byte {
		return enc.AppendString(enc.AppendString(b, c.Source), c.Column)
	})
	return enc.AppendList(b, p.Choices.QueryPlans, func(b []byte, q plan.QueryPlan) []byte {
		for _, field := range []string{q.Name, q.Query, string(q.Plan), q.Current} {
			b = enc.AppendString(b, field)
		}
		return b
	})
}

// readChoices reads what follows the first byte of jobHead.
func readChoices(in *enc.Reader) plan.Choices {
	return plan.Choices{
		Copies:         enc.ReadList(in, (*enc.Reader).String),
		Separate:       enc.ReadList(in, (*enc.Reader).String),
		KeptEmptyTexts: enc.ReadList(in, (*enc.Reader).String),
		Joins:          plan.JoinLayout{Indexes: enc.ReadList(in, readJoinIndex), Private: enc.ReadList(in, (*enc.Reader).String)},
		KeptDefaults: enc.ReadList(in, func(in *enc.Reader) plan.KeptDefault {
			return plan.KeptDefault{Sink: in.String(), What: in.String(), Fields: in.String()}
		}),
		PresumedColumns: enc.ReadList(in, func(in *enc.Reader) plan.SourceColumn {
			return plan.SourceColumn{Source: in.String(), Column: in.String()}
		}),
		QueryPlans: enc.ReadList(in, func(in *enc.Reader) plan.QueryPlan {
			return plan.QueryPlan{Name: in.String(), Query: in.String(), Plan: []byte(in.String()), Current: in.String()}
		}),
	}
}

func appendJoinIndex(b []byte, x plan.JoinIndex) []byte {
	b = enc.AppendUvarint(enc.AppendString(b, x.State), x.Retired)
	b = enc.AppendList(b, x.Fields, enc.AppendString)
	return enc.AppendList(b, x.Readers, func(b []byte, r plan.JoinSide) []byte {
		return append(enc.AppendString(b, r.Join), byte(r.Side))
	})
}

func readJoinIndex(in *enc.Reader) plan.JoinIndex {
	return plan.JoinIndex{
		State: in.String(), Retired: in.Uvarint(), Fields: enc.ReadList(in, (*enc.Reader).String),
		Readers: enc.ReadList(in, func(in *enc.Reader) plan.JoinSide {
			return plan.JoinSide{Join: in.String(), Side: int(in.Byte())}
		}),
	}
}

// variant is the worker's plan under some choices. The zero value has no plan.
type variant struct {
	choices plan.Choices
	plan    *plan.Plan
	program *compute.Program
	stages  *compute.Stages
	homes   map[string]func(key []byte) int
}

func (v *variant) follows(c plan.Choices) bool {
	return v.plan != nil && v.choices.Equal(c)
}

// variants holds the variant that the slots of a worker have used last. It is safe for concurrent use.
type variants struct {
	mu   sync.Mutex // guards last; a leaf
	last variant
}

// variantFor returns the plan under some choices. Its stages have no store.
func (w *Worker) variantFor(c plan.Choices) (variant, error) {
	w.variants.mu.Lock()
	defer w.variants.mu.Unlock()
	if w.variants.last.follows(c) {
		return w.variants.last, nil
	}
	p, err := w.cfg.Plan.Compile(c)
	if err != nil {
		return variant{}, err
	}
	cfg := w.cfg.Stages
	if p != w.cfg.Plan {
		cfg.Program = compute.NewProgram(p, cfg.Program.Shards)
	}
	w.variants.last = variant{c, p, cfg.Program, compute.NewStages(cfg, w.read), compute.Homes(p, cfg.Program.Shards)}
	return w.variants.last, nil
}

// Homes returns compute.Homes of the plan that the worker has run last, or nil before its first batch.
func (w *Worker) Homes() map[string]func(key []byte) int {
	w.variants.mu.Lock()
	defer w.variants.mu.Unlock()
	return w.variants.last.homes
}

// dropIdleTasks frees the tasks and the buffers that earlier runs have left.
func (w *Worker) dropIdleTasks() {
	w.variants.mu.Lock()
	defer w.variants.mu.Unlock()
	if stages := w.variants.last.stages; stages != nil {
		stages.DropPools()
	}
}

// follow makes the slot's next runs use the choices in the first call of a run.
func (s *Slot) follow(call []byte) error {
	var c plan.Choices
	if in := enc.NewReader(call); in.Byte() == opJob {
		c = readChoices(in)
	}
	if s.current.follows(c) {
		return nil
	}
	v, err := s.worker.variantFor(c)
	if err == nil {
		v.stages = v.stages.On(s.db)
		s.current = v
	}
	return err
}
