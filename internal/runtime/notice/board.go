// Package notice collects what a run notices about its input without stopping: rejected rows, and signs that the
// pipeline misreads the rows that it accepts. It logs them without flooding the log, and keeps them for the status.
package notice

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/logging"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/safetext"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/format/hive"
	"github.com/tridentd/tridentd/internal/plan"
)

// Config configures a Board.
type Config struct {
	Plan   *plan.Plan
	Logger hclog.Logger
	Now    func() time.Time
	// Bounded is set if the run ends by itself, so that a warning about absent fields can wait for its end.
	Bounded bool
	// Locate describes the location of a record. It is called once for each cause. The default names partition and offset.
	Locate func(plan.Origin) string
	// LateRemedies returns, by source, what replaces the usual remedy for late rows because of a stalled watermark. It
	// may be nil.
	LateRemedies func() map[string]string
}

// Board holds the notices of one run. It implements compute.Notices, and is safe for concurrent use.
type Board struct {
	cfg     Config
	watches map[string]*watch         // by source; only Follow replaces it, under mu
	plan    atomic.Pointer[plan.Plan] // for messages

	mu       sync.Mutex // guards the fields below; a leaf
	warnings []warning
	causes   []*cause
	byShape  map[shape]*cause
}

// warning is the first warning about a subject.
type warning struct {
	plan.Warning
	reports int64 // how often the subject was reported; a task reports it at most once for each batch
}

// New returns an empty board.
func New(cfg Config) *Board {
	b := &Board{cfg: cfg, byShape: map[shape]*cause{}}
	b.Follow(cfg.Plan)
	return b
}

// Follow switches the board to the sources of a new plan. It clears the warnings, because they may not apply to that
// plan. No batch may run during the call.
func (b *Board) Follow(p *plan.Plan) {
	b.cfg.Plan = p
	b.plan.Store(p)
	watches := map[string]*watch{}
	for _, s := range p.Sources {
		watches[s.ID] = newWatch("source "+s.ID, s.Fields, b.cfg.Bounded, p.Outline != nil, b.Warn)
	}
	for _, name := range p.Outline.ComputedOnRead() {
		view := p.Outline.Relation(name)
		b.cfg.Logger.Info(view.Label() + " is " + view.OnRead)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.watches = watches
	b.warnings = nil
}

// Warn counts a warning, and logs it if it is the first about its subject.
func (b *Board) Warn(w plan.Warning) {
	b.mu.Lock()
	i := slices.IndexFunc(b.warnings, func(o warning) bool { return o.Subject == w.Subject })
	known := i >= 0
	if known {
		b.warnings[i].reports++
		b.warnings[i].Count += w.Count
	} else {
		w.Text = safetext.EscapeLine(w.Text)
		b.warnings = append(b.warnings, warning{Warning: w, reports: 1})
	}
	b.mu.Unlock()
	if !known {
		b.cfg.Logger.Warn(w.Subject+": "+w.Text, "remedy", w.Remedy)
	}
}

// Logger wraps log so that the warnings logged with logging.Warn go to the board.
func (b *Board) Logger(log hclog.Logger) hclog.Logger {
	return logging.Attach(log, func(w logging.Warning) {
		b.Warn(plan.Warning{Subject: w.Subject, Text: w.Text, Remedy: w.Remedy.Spell(b.plan.Load().Speller())})
	})
}

// Table checks a static table.
func (b *Board) Table(s *plan.Static, parts []plan.StaticPart) {
	subject := "static table " + s.Name
	if !slices.ContainsFunc(parts, func(p plan.StaticPart) bool { return len(p.Chunk.Records) > 0 }) {
		b.Warn(plan.Warning{
			Subject: subject, Text: "it is empty, so no lookup finds a row",
			Remedy: "check that its paths match the files, and that those have rows",
		})
		return
	}
	fields := s.Fields
	fields.Hidden = nil // the rows of a table have no properties
	w := newWatch(subject, fields, true, false, b.Warn)
	w.usual = nil // a table has no later records
	for i := range parts {
		w.read("", &parts[i].Chunk, plan.PartitionColumnsOf(&parts[i]))
	}
	w.finish()
}

// Read checks the fields of a source's records.
func (b *Board) Read(from batch.Partition, c *batch.Chunk, inPath hive.Columns) {
	b.watches[from.Source].read(from.Topic, c, inPath)
}

// Close logs what has not been logged yet.
func (b *Board) Close() {
	for _, s := range b.cfg.Plan.Sources {
		b.watches[s.ID].finish()
	}
	b.logRejected(0)
}

// Report returns the causes of rejected rows, the most frequent first, and the warnings, each in one line.
func (b *Board) Report() (rejected []Rejections, warnings []string) {
	b.followStalls()
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, c := range b.causes {
		rejected = append(rejected, c.Rejections)
	}
	sorting.Stable(rejected, func(x, y Rejections) int { return cmp.Compare(y.Count, x.Count) })
	for _, w := range b.warnings {
		line := w.Subject + ": " + w.Text
		if w.Remedy != "" {
			line += " (" + w.Remedy + ")"
		}
		if w.Count > 0 {
			line += "; " + phrase.Count(w.Count, "row", "rows") + " so far"
		} else if w.reports > 1 {
			line += "; reported " + phrase.Count(w.reports, "time", "times")
		}
		warnings = append(warnings, line)
	}
	return rejected, warnings
}
