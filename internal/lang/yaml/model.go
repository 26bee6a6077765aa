package yaml

import (
	"slices"
	"strings"
	"time"

	connect "github.com/tridentd/tridentd/connect/zookeeper"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/plan"
)

// declaration is what a pipeline file declares, in either language, apart from its computation. Names are resolved and
// expressions are parsed, but types are not known yet.
type declaration struct {
	name string
	dir  string // what relative paths are relative to

	sources []*sourceDecl
	statics []*staticDecl
	tables  []*tableDecl
	outside []*outsideDecl
	sinks   []*sinkDecl
	dead    *deadDecl // nil: there are no dead letters

	onBad      plan.OnBad
	limits     plan.Limits
	ledger     plan.Ledger
	memory     int64
	rejected   time.Duration // the retention of _rejected
	savepoints plan.Savepoints
	migration  *plan.Migration
	cluster    *node

	// connect sets these.
	keeper  *connect.Keeper     // nil: there is no ZooKeeper
	journal plan.JournalService // nil: the store is only in the data directory

	// notes are remarks about the pipeline that are not errors.
	notes []string

	// settings is the whole tree that the declaration was read from.
	settings *node
}

// declReader fills a declaration. It reports all that it finds wrong, and leaves out what cannot be used.
type declReader struct {
	*exprReader
	d *declaration
}

// source returns the source with the given name, or nil.
func (d *declaration) source(name string) *sourceDecl {
	for _, s := range d.sources {
		if s.name == name {
			return s
		}
	}
	return nil
}

// static returns the static table with the given name, or nil.
func (d *declaration) static(name string) *staticDecl {
	for _, s := range d.statics {
		if s.name == name {
			return s
		}
	}
	return nil
}

// readDeclaration returns the declaration in the settings of a file, in the order of the file. Relative paths are
// relative to dir.
func readDeclaration(r *exprReader, root *node, dir string) *declaration {
	d := &declaration{name: root.get("pipeline").str(), dir: dir, settings: root}
	b := &declReader{exprReader: r, d: d}
	b.readSettings(root)
	for name, n := range root.get("sources").all() {
		d.sources = append(d.sources, b.source(name, n))
	}
	for name, n := range root.get("states").all() {
		switch kind, settings := n.operator(); kind {
		case "": // it is invalid, which has been reported
		case "static":
			d.statics = append(d.statics, b.static(name, n, settings))
		case "latest":
			d.tables = append(d.tables, b.table(name, n, settings))
		default:
			d.outside = append(d.outside, &outsideDecl{name: name, at: n.keyAt, settings: settings})
		}
	}
	for name, n := range root.get("sinks").all() {
		d.sinks = append(d.sinks, b.sink(name, n))
	}
	d.dead = deadLettersOf(root.get("dead_letters"))
	return d
}

// readSettings reads the settings that apply to the whole pipeline.
func (b *declReader) readSettings(root *node) {
	d := b.d
	if names.Reserved(d.name) {
		b.add(root.get("pipeline").at, "", "a directory of that name holds the pipelines' savepoints")
	}
	d.onBad = onBadOf(root.get("on_bad_record"), plan.Stop)
	d.limits = b.limits(root.get("batch"))
	d.ledger = ledgerOf(root.get("ledger"))
	d.cluster = root.get("cluster")
	if n := root.get("rejected").get("retention"); n != nil {
		d.rejected = n.dur
	}
	if n := root.get("memory_limit"); n != nil {
		d.memory = n.num
	}
	d.savepoints = savepointsOf(root.get("savepoints"))
	d.migration = b.migration(root.get("migration"))
}

// sortByName sorts what is declared by name, so that the order of the file decides nothing in a plan.
func (d *declaration) sortByName() {
	slices.SortFunc(d.sources, func(a, b *sourceDecl) int { return strings.Compare(a.name, b.name) })
	slices.SortFunc(d.statics, func(a, b *staticDecl) int { return strings.Compare(a.name, b.name) })
	slices.SortFunc(d.tables, func(a, b *tableDecl) int { return strings.Compare(a.name, b.name) })
	slices.SortFunc(d.outside, func(a, b *outsideDecl) int { return strings.Compare(a.name, b.name) })
	slices.SortFunc(d.sinks, func(a, b *sinkDecl) int { return strings.Compare(a.name, b.name) })
}

// readFiles reads the schemas that the declaration names, and samples its input files. src is the pipeline file.
func (d *declaration) readFiles(r *exprReader, src []byte, spelling *columnSpelling) {
	b := &declReader{exprReader: r, d: d}
	b.readSchemas(d.dir)
	d.readHeaders(d.dir, src, spelling)
}

// connections returns the shared connections; nil if there are none.
func (d *declaration) connections() *node { return d.settings.get("connections") }

// onBadOf reads a setting on_bad_record, and returns def if n is nil.
func onBadOf(n *node, def plan.OnBad) plan.OnBad {
	switch n.str() {
	case "skip":
		return plan.Skip
	case "dead_letter":
		return plan.DeadLetter
	case "stop":
		return plan.Stop
	}
	return def
}
