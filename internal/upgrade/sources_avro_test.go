package upgrade_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/connect/schema"
	"github.com/tridentd/tridentd/connect/schema/schematest"
)

func TestAvroBytesAreFound(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		column, schema string
		want           findings
	}{
		{"value bytea", `"bytes"`, findings{"avro-bytes": {"t"}}},
		{"value text", `"string"`, nil},
	} {
		cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(cluster.Close)
		registry := schematest.New(t)
		p := newProject(t, "p.sql", `SET connections.kafka.brokers = '`+cluster.ListenAddrs()[0]+`';
			SET connections.registry.url = '`+registry.URL+`';
			CREATE TABLE t (`+c.column+`) WITH (connector = 'kafka', topics = 't', format = 'avro');
			CREATE MATERIALIZED VIEW v AS SELECT value FROM t;`)
		client, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...))
		p.must(err)
		t.Cleanup(client.Close)
		record := append(schema.AppendID(nil, registry.Add("t-value", "AVRO", c.schema)), "\x04ab"...)
		p.must(client.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: record}).FirstErr())
		p.run(nil)
		p.expect(always(9), c.want)
	}
}
