package txstatetest

import (
	"reflect"
	"testing"
)

// noteFields adds the path of each exported field in v to isSet, and marks those that are not zero.
func noteFields(isSet map[string]bool, path string, v reflect.Value) {
	isSet[path] = isSet[path] || !v.IsZero()
	switch v.Kind() {
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				noteFields(isSet, path+"."+field.Name, value)
			}
		}
	case reflect.Slice:
		for i := range v.Len() {
			noteFields(isSet, path, v.Index(i))
		}
	}
}

func TestTheGeneratorsUseEveryField(t *testing.T) {
	isSet := map[string]bool{}
	for seed := range 100 {
		noteFields(isSet, "Entry", reflect.ValueOf(EntryGen(1, 1).Example(seed)))
		noteFields(isSet, "SavedPosition", reflect.ValueOf(PositionGen().Example(seed)))
	}
	for path, set := range isSet {
		if !set {
			t.Errorf("%s is never set", path)
		}
	}
}
