package debezium

import (
	"slices"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/vec"
)

func TestColumnsOutsideTheReplicaIdentity(t *testing.T) {
	columns := []Column{{Name: "id", Kind: vec.Int}, {Name: "email", Kind: vec.String}}
	for _, tc := range []struct {
		event             string
		unlogged, unkeyed []int
	}{
		{`{"op":"d","before":{"id":0,"email":""}}`, []int{1}, nil},
		{`{"op":"d","before":{"id":0,"email":"a"}}`, nil, nil},
		{`{"op":"d","before":{"id":0,"email":""},"source":{"connector":"mysql"}}`, nil, nil},
		{`{"op":"u","after":{"id":0,"email":"b"}}`, nil, []int{1}},
		{`{"op":"u","before":{"id":0,"email":"a"},"after":{"id":0,"email":"b"}}`, nil, nil},
	} {
		r := batch.Record{Key: []byte(`{"id":0}`), Value: []byte(tc.event)}
		e, err := NewDecoder(Options{}, columns, ReadJSON, new(vec.Arena)).Decode(&r)
		if err != nil || !slices.Equal(e.Unlogged, tc.unlogged) || !slices.Equal(e.Unkeyed, tc.unkeyed) {
			t.Errorf("%s: unlogged %v, unkeyed %v, error %v", tc.event, e.Unlogged, e.Unkeyed, err)
		}
	}
}
