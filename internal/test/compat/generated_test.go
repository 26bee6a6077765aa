//go:build realsql && !record

package compat

import "testing"

// Release d8447103 ignored GENERATED ALWAYS AS, so it wrote the same store for the edited file.
func TestAStoredColumnThatIsDeclaredAsGeneratedKeepsItsValues(t *testing.T) {
	w := unpack(t, "d8447103/postgres-source")
	w.edit(w.Pipeline, "quantity integer", "quantity integer GENERATED ALWAYS AS (id + 1) STORED")
	useDatabase(t, readFile(t, w.root, dumpFile))
	w.checkStored()
	w.checkResumes()
	w.do(runLine)
}
