package decl

import (
	"slices"
	"strings"
	"time"

	connect "github.com/tridentd/tridentd/connect/zookeeper"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/plan"
)

// Declaration is what a pipeline file declares, in either language, apart from its computation. Names are resolved and
// expressions are parsed, but types are not known yet.
type Declaration struct {
	Name string
	Dir  string // what relative paths are relative to

	Sources        []*Source
	Statics        []*Static
	Tables         []*Table
	ExternalStates []*ExternalState
	Sinks          []*Sink
	Dead           *DeadLetters // nil: there are no dead letters

	onBad      plan.OnBad
	failsViews bool
	Limits     plan.Limits
	Ledger     plan.Ledger
	Memory     int64
	Rejected   time.Duration // the retention of _rejected
	Savepoints plan.Savepoints
	Revision   int64
	Migration  *plan.Migration
	Cluster    *setting.Node
	// AutoMigration is the setting migration.auto, or nil.
	AutoMigration *setting.Node

	// Connect sets these.
	Keeper  *connect.Keeper     // nil: there is no ZooKeeper
	Journal plan.JournalService // nil: the store is only in the data directory

	// Notes are remarks about the pipeline that are not errors.
	Notes   []string
	speller phrase.Speller // for Notes

	// Settings is the whole tree that the declaration was read from.
	Settings *setting.Node

	// OmittedSinks has the result of OmitSinks.
	OmittedSinks []*Sink
}

// reader fills a declaration. It reports all that it finds wrong, and leaves out what cannot be used.
type reader struct {
	*ExprReader
	d *Declaration
}

// Source returns the source with the given name, or nil.
func (d *Declaration) Source(name string) *Source {
	for _, s := range d.Sources {
		if s.Name == name {
			return s
		}
	}
	return nil
}

// Static returns the static table with the given name, or nil.
func (d *Declaration) Static(name string) *Static {
	for _, s := range d.Statics {
		if s.Name == name {
			return s
		}
	}
	return nil
}

// Read returns the declaration in the settings of a file, in the order of the file. Relative paths are
// relative to dir.
func Read(r *ExprReader, root *setting.Node, dir string) *Declaration {
	d := &Declaration{Name: root.Get("pipeline").Str(), Dir: dir, Settings: root, speller: r.Speller}
	b := &reader{ExprReader: r, d: d}
	b.readSettings(root)
	for name, n := range root.Get("sources").All() {
		d.Sources = append(d.Sources, b.source(name, n))
	}
	for name, n := range root.Get("states").All() {
		switch kind, settings := n.Operator(); kind {
		case "": // it is invalid, which has been reported
		case "static":
			d.Statics = append(d.Statics, b.static(name, n, settings))
		case "latest":
			d.Tables = append(d.Tables, b.table(name, n, settings))
		default:
			d.ExternalStates = append(d.ExternalStates, &ExternalState{Name: name, At: n.KeyAt, Settings: settings})
		}
	}
	for name, n := range root.Get("sinks").All() {
		d.Sinks = append(d.Sinks, b.sink(name, n))
	}
	d.Dead = deadLettersOf(root.Get("dead_letters"))
	return d
}

// readSettings reads the settings that apply to the whole pipeline.
func (b *reader) readSettings(root *setting.Node) {
	d := b.d
	if names.Reserved(d.Name) {
		b.Add(root.Get("pipeline").At, "", "a directory of that name holds the pipelines' savepoints")
	}
	d.onBad = OnBadOf(root.Get("on_bad_record"), plan.Stop)
	d.failsViews = root.Get("on_bad_record").Str() == FailView
	d.Limits = b.limits(root.Get("batch"))
	d.Ledger = ledgerOf(root.Get("ledger"))
	d.Cluster = root.Get("cluster")
	if n := root.Get("rejected").Get("retention"); n != nil {
		d.Rejected = n.Duration
	}
	if n := root.Get("memory_limit"); n != nil {
		d.Memory = n.Int
	}
	if n := root.Get("revision"); n != nil {
		d.Revision = n.Int
	}
	d.Savepoints = savepointsOf(root.Get("savepoints"))
	d.Migration = b.migration(root.Get("migration"))
	d.AutoMigration = root.Get("migration").Get("auto")
}

// SortByName sorts what is declared by name, so that the order of the file decides nothing in a plan.
func (d *Declaration) SortByName() {
	slices.SortFunc(d.Sources, func(a, b *Source) int { return strings.Compare(a.Name, b.Name) })
	slices.SortFunc(d.Statics, func(a, b *Static) int { return strings.Compare(a.Name, b.Name) })
	slices.SortFunc(d.Tables, func(a, b *Table) int { return strings.Compare(a.Name, b.Name) })
	slices.SortFunc(d.ExternalStates, func(a, b *ExternalState) int { return strings.Compare(a.Name, b.Name) })
	slices.SortFunc(d.Sinks, func(a, b *Sink) int { return strings.Compare(a.Name, b.Name) })
}

// ReadFiles reads the schemas that the declaration names, and samples its input files. src is the pipeline file.
func (d *Declaration) ReadFiles(r *ExprReader, src []byte, spelling *ColumnSpelling) {
	b := &reader{ExprReader: r, d: d}
	b.readSchemas(d.Dir)
	b.checkChangeColumns()
	d.readHeaders(d.Dir, src, spelling)
}

// connections returns the shared connections; nil if there are none.
func (d *Declaration) connections() *setting.Node { return d.Settings.Get("connections") }

// FailView is the value of on_bad_record that only SQL has. It is plan.Stop for all rows that cannot fail a view.
const FailView = "fail_view"

// OnBadOf reads a setting on_bad_record, and returns def if n is nil.
func OnBadOf(n *setting.Node, def plan.OnBad) plan.OnBad {
	switch n.Str() {
	case "skip":
		return plan.Skip
	case "dead_letter":
		return plan.DeadLetter
	case "stop", FailView:
		return plan.Stop
	}
	return def
}
