package daemon_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/daemon"
)

func TestInitSamplesATopic(t *testing.T) {
	t.Parallel()
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(2, "orders", "tagged", "empty"))
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	brokers := cluster.ListenAddrs()[0]
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := client.ProduceSync(t.Context(),
		&kgo.Record{Topic: "orders", Value: []byte(`{"city":"Bern","price":1.5}`)},
		&kgo.Record{Topic: "orders", Value: []byte(`{"city":"Bern","price":2}`)},
		&kgo.Record{Topic: "orders", Key: []byte("deleted")},
		&kgo.Record{Topic: "tagged", Value: []byte("\x00\x00\x00\x00\x07\x02a")},
	).FirstErr(); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "orders.yaml")
	for _, step := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{"init", "--topic", "orders", "--brokers", brokers, "-o", file}, 0, "wrote"},
		{[]string{"run", file, "--until", "caught-up", "--listen", "off"}, 0, "3 records"},
		{[]string{"query", file, "totals", "--format", "csv"}, 0, "Bern,2,3.5"},
		{[]string{"init", "--topic", "tagged", "--brokers", brokers, "-o", "-"}, 2, "schema ID 7"},
		{[]string{"init", "--topic", "empty", "--brokers", brokers, "-o", "-"}, 2, "no record"},
	} {
		var out, errs strings.Builder
		code := daemon.Execute(t.Context(), step.args, &out, &errs)
		if said := out.String() + errs.String(); code != step.code || !strings.Contains(said, step.want) {
			written, _ := os.ReadFile(file)
			t.Fatalf("%s: exit code %d\n%s\n%s", step.args, code, said, written)
		}
	}
}
