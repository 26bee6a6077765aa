package file

import (
	"slices"

	"golang.org/x/sync/errgroup"
)

// Whether a Parquet or Avro file has yet to gain a column or has lost it depends on the order of the files. So while files
// with different columns wait, they are applied in order, even if no result depends on that.

// comparesColumns reports whether the columns of the waiting files decide if they are applied in order.
func (e *Emitter) comparesColumns() bool {
	return e.source.container != nil && !e.aligned && !e.sortsFiles()
}

// waitingColumnsDiffer reports whether the Parquet or Avro files that have not been begun may differ in their columns.
// The caller holds e.mu.
func (e *Emitter) waitingColumnsDiffer() bool {
	if !e.comparesColumns() {
		return false
	}
	waiting := slices.DeleteFunc(slices.Clone(e.order), func(f *partition) bool { return f.acked > 0 || f.exhausted() && f.next == 0 })
	if len(waiting) < 2 {
		return false
	}
	mayDiffer := func(f *partition) bool { return f.columns == nil || !slices.Equal(f.columns, waiting[0].columns) }
	return slices.ContainsFunc(waiting, mayDiffer)
}

// readColumnsAtStart reads the columns of the files that have not been begun. No worker has started yet.
func (e *Emitter) readColumnsAtStart() {
	if e.replaying { // the ledger has the order
		return
	}
	var waiting []*partition
	var paths []string
	for _, f := range e.parts { // order: the files are independent
		if !f.gone && f.acked == 0 {
			waiting = append(waiting, f)
			paths = append(paths, f.path)
		}
	}
	for i, columns := range e.readColumns(paths) {
		waiting[i].columns = columns
	}
}

// readColumns returns the columns of each file. They are nil if they are not needed, or if the file cannot be opened. A
// worker reports that error. The caller must not hold e.mu, because a large backlog takes long to open.
func (e *Emitter) readColumns(paths []string) [][]string {
	columns := make([][]string, len(paths))
	if !e.comparesColumns() {
		return columns
	}
	var opening errgroup.Group
	opening.SetLimit(e.source.files)
	for i, path := range paths {
		opening.Go(func() error {
			s, err := e.source.open(path)
			if err != nil {
				return err
			}
			columns[i] = s.fields
			return s.close()
		})
	}
	_ = opening.Wait() // see above
	return columns
}
