//go:build realsql && !record

package compat

import "testing"

// Release d8447103 ignored GENERATED ALWAYS AS, so it wrote the same store for the edited file.
func TestAStoredColumnThatIsDeclaredAsGeneratedKeepsItsValues(t *testing.T) {
	w := unpack(t, "d8447103/postgres-source")
	const quantities = "sql SELECT id, quantity FROM orders ORDER BY id"
	useDatabase(t, readFile(t, w.root, dumpFile))
	want := w.read(quantities)
	w.edit(w.Pipeline, "quantity integer", "quantity integer GENERATED ALWAYS AS (id + 1) STORED")
	if d := difference(w.read(quantities), want, nil); d != "" {
		t.Errorf("before the first run: %s", d)
	}
	w.checkStored()
	w.checkResumes()
	w.do(runLine)
}
