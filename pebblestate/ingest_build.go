package pebblestate

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
)

const (
	// builderBytes is the approximate memory for building an SSTable of short rows: buffers, an index, and a hash of
	// each key.
	builderBytes = 3 << 20
	// builderRows is how many copies of a row a builder holds: as read, in a block, encoded and compressed.
	builderRows = 4
)

// affordableBuilders returns how many tables may be built at once. They get as much memory as the memtables, which a
// large write bypasses.
func affordableBuilders(o *Options, all sections) int {
	var rowBytes int64
	for _, s := range all {
		rowBytes = max(rowBytes, s.bytes/max(s.keys, 1))
	}
	return int(max(MemTables*o.MemTableBytes/(builderBytes+builderRows*rowBytes), 1))
}

// buildersForAllCores returns the number of builders that keep all cores busy. A builder often waits for the device.
func buildersForAllCores() int { return 2 * runtime.GOMAXPROCS(0) }

// tableBuild builds the tables of one write. Its goroutines take the groups in order, and finish those that they have
// taken, so the first error in key order is always found.
type tableBuild struct {
	groups []sections
	tables []stagedTables // by group
	errs   []error        // by group
	taken  atomic.Int64
	failed atomic.Bool
}

// buildTables writes sections as synced tables, up to limit at a time, and returns their paths in key order. After an
// error it leaves no file. series distinguishes the writes whose tables exist at the same time.
func buildTables(db *DB, all sections, series uint64, limit int) (paths []string, _ error) {
	groups := all.group(db.opts.tableKeys)
	b := &tableBuild{groups: groups, tables: make([]stagedTables, len(groups)), errs: make([]error, len(groups))}
	var files atomic.Uint64
	newPath := func() string { return db.fence.stagedPath(series + files.Add(1) - 1) }
	for i := range b.tables {
		b.tables[i] = stagedTables{db: db, newPath: newPath}
	}

	var builders sync.WaitGroup
	for range min(limit, len(groups), affordableBuilders(&db.opts, all)) {
		builders.Go(b.work)
	}
	builders.Wait()

	for i := range b.tables {
		paths = append(paths, b.tables[i].paths...)
	}
	if err := cmp.Or(b.errs...); err != nil {
		return nil, also(err, removeTables(db, paths))
	}
	return paths, nil
}

func (b *tableBuild) work() {
	for !b.failed.Load() {
		group := int(b.taken.Add(1)) - 1
		if group >= len(b.groups) {
			return
		}
		b.build(group)
	}
}

func (b *tableBuild) build(group int) {
	err := errors.New("building a table was cut short") // reported if write calls runtime.Goexit
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("building a table panicked: %v\n%s", r, debug.Stack())
		}
		if err != nil {
			b.errs[group] = err
			b.failed.Store(true)
		}
	}()
	err = b.tables[group].write(b.groups[group].emit)
}

func removeTables(db *DB, paths []string) (err error) {
	for _, path := range paths {
		err = errors.Join(err, db.fence.RemoveAll(path))
	}
	return err
}
