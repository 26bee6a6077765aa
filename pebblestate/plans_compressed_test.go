package pebblestate

import (
	"bytes"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestLargePlansAreCompressed(t *testing.T) {
	p := Plan{Sum: 7, Definition: []byte(`"` + strings.Repeat("view", maxUncompressedPlan/4) + `"`)}
	value := appendPlan(nil, &p)
	if len(value) > len(p.Definition)/10 {
		t.Errorf("it takes %d bytes", len(value))
	}
	db := mustOpen(t, testOptions(vfs.NewMem()))
	defer mustClose(t, db)
	if err := db.SetPlan(t.Context(), p); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		got, _, err := db.Plan(t.Context())
		if err != nil || !bytes.Equal(got.Definition, p.Definition) {
			t.Fatalf("it is not read as it was written: %v", err)
		}
		clear(got.Definition) // it belongs to the caller
	}
	if _, err := decodePlan(planKey(8), value); err == nil {
		t.Error("it passes for another plan")
	}
	value[bytes.Index(value, []byte("view"))]++
	if _, err := decodePlan(planKey(7), value); err == nil {
		t.Error("damage is not noticed")
	}
}
