package values

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestAKeyInTwoPartitionsIsReported(t *testing.T) {
	t.Parallel()
	const (
		table   = "CREATE TABLE prices (item text PRIMARY KEY) WITH (format = 'json', "
		warning = "arrives from more than one partition"
	)
	b := newBroker(t)
	_, err := kadm.NewClient(b.client()).CreateTopic(t.Context(), 2, 1, nil, "prices")
	check(t, err)
	price := func(item string, partition int32) *kgo.Record {
		return &kgo.Record{Topic: "prices", Partition: partition, Value: []byte(`{"item":"` + item + `"}`)}
	}
	ofTopic := b.connection() + table + "connector = 'kafka', topics = 'prices')"
	b.send(price("tea", 0), price("tea", 0), price("jam", 1))
	if log := newProject(t).run(0, "SET pipeline = 'before';"+ofTopic); strings.Contains(log, warning) {
		t.Errorf("no key has moved:\n%s", log)
	}
	b.send(price("tea", 1))
	expectText(t, newProject(t).run(0, "SET pipeline = 'after';"+ofTopic), warning)

	files := newProject(t)
	files.write("1.jsonl", `{"item":"tea"}`+"\n")
	files.write("2.jsonl", `{"item":"tea"}`+"\n")
	if log := files.run(0, table+"connector = 'file', paths = '*.jsonl')"); strings.Contains(log, warning) {
		t.Errorf("a later file may replace rows:\n%s", log)
	}
}
