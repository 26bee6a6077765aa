package filesink

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/sink"
)

func TestPartitionNames(t *testing.T) {
	for row, want := range map[string]string{
		`{"a":"Paris","b":7}`:                 "a=Paris/b=7",
		`{"a":"../../etc","b":null}`:          "a=..%2F..%2Fetc/b=__HIVE_DEFAULT_PARTITION__",
		`{"a":"50% = \"x\"+\n\u00e9","b":-1}`: "a=50%25%20%3D%20%22x%22%2B%0A%C3%A9/b=-1",
		`{"a":"Inc.","b":true}`:               "a=Inc%2E/b=true",
	} {
		p := newPartitioner([]string{"a", "b"})
		p.escapesCapitals = false
		if got, err := p.folder([]byte(row)); err != nil || string(got) != want || !isFolder(want) {
			t.Errorf("%s: %s, %v, want %s", row, got, err, want)
		}
	}
	p := newPartitioner([]string{"a"})
	p.escapesCapitals = true
	if got, err := p.folder([]byte(`{"a":"Paris"}`)); err != nil || string(got) != "a=%50aris" {
		t.Errorf("where names ignore case: %s, %v", got, err)
	}
}

func TestValuesThatCannotNameADirectoryAreRejectedWhenEncoded(t *testing.T) {
	type sale struct{ City string }
	target := JSON[sale]("out").PartitionBy("city")
	for city, cause := range map[string]string{"": "for null", NoTime: "for null", strings.Repeat("é", 50): "too long"} {
		if err := target.Encode(sale{city}, new(sink.Record)); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("%q: %v, want %q", city, err, cause)
		}
	}
	if err := target.PartitionBy("town").Encode(sale{"Paris"}, new(sink.Record)); err == nil {
		t.Error("a field that does not exist names a directory")
	}
}

func TestAStreamIsReadOnceForManyDirectories(t *testing.T) {
	var records []sink.Record
	want := map[string][]string{}
	for i := range 3000 {
		r := sink.Record{Topic: fmt.Sprint("f", i%100), Value: fmt.Append(nil, i)}
		if i%2 == 0 {
			r.Topic = "large"
		}
		records = append(records, r)
		want[r.Topic] = append(want[r.Topic], string(r.Value))
	}
	for room, maxReads := range map[int64]int{0: 2, 100_000: 7} {
		reads := 0
		out := &sink.Output{Stream: sink.NewStream(func(yield func(sink.Part) bool) error {
			reads++
			yield(sink.Part{Records: records})
			return nil
		})}
		out.Stream.Room = room
		got := map[string][]string{}
		must(t, byFolder(out, new(Config).folderOf())(func(folder string, rows feed) error {
			return rows(func(r *sink.Record) error {
				got[folder] = append(got[folder], string(r.Value))
				return nil
			})
		}))
		if !reflect.DeepEqual(got, want) || reads > maxReads || room > 0 && reads <= 2 {
			t.Errorf("room %d: %d reads, the same rows: %v", room, reads, reflect.DeepEqual(got, want))
		}
	}
}
