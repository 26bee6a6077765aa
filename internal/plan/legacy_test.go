package plan

import (
	"reflect"
	"testing"

	"github.com/tridentd/tridentd/txstate"
)

func TestNewBatchesHaveNoLegacyBehaviour(t *testing.T) {
	for _, version := range []txstate.Semantics{0, txstate.CurrentSemantics} {
		if got := LegacyOf(version); got != (Legacy{}) {
			t.Errorf("version %d has %+v", version, got)
		}
	}
}

// A field that LegacyOf forgets would never be set, and old batches would replay with the new behaviour.
func TestEachLegacyBehaviourBelongsToSomeVersion(t *testing.T) {
	for field := range reflect.TypeFor[Legacy]().Fields() {
		set := false
		for version := txstate.SemanticsInitial; version < txstate.CurrentSemantics; version++ {
			set = set || reflect.ValueOf(LegacyOf(version)).FieldByIndex(field.Index).Bool()
		}
		if !set {
			t.Errorf("no version has %s", field.Name)
		}
	}
}
