package kafka

import (
	"testing"

	"github.com/tridentd/tridentd/sink"
)

func TestDeleteEncoderMakesTombstones(t *testing.T) {
	type user struct{ ID, Region string }
	cluster := New("b:9092")
	target := JSON(cluster, "users", func(u user) string { return u.ID }).TopicBy(func(u user) string { return u.Region })
	encode, err := target.DeleteEncoder()
	if err != nil {
		t.Fatal(err)
	}
	var r sink.Record
	if err := encode(user{"ann", "north"}, &r); err != nil || string(r.Key) != "ann" || r.Topic != "north" || r.Value != nil {
		t.Errorf("record %+v, %v", r, err)
	}
	if _, err := JSON[user, string](cluster, "users", nil).DeleteEncoder(); err == nil {
		t.Error("a target without keys has a DeleteEncoder")
	}
}
