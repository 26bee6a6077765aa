package daemon_test

import (
	"io"
	"net/http"
	"net/http/httptest"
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
	file, inSQL := filepath.Join(t.TempDir(), "orders.yaml"), filepath.Join(t.TempDir(), "in_sql.sql")
	for _, step := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{"init", "--topic", "orders", "--brokers", brokers, "-o", file}, 0, "wrote"},
		{[]string{"run", file, "--until", "caught-up", "--listen", "off"}, 0, "3 records"},
		{[]string{"query", file, "totals", "--format", "csv"}, 0, "Bern,2,3.5"},
		{[]string{"init", "--topic", "orders", "--brokers", brokers, "-o", inSQL}, 0, "wrote"},
		{[]string{"run", inSQL, "--until", "caught-up", "--listen", "off"}, 0, "3 records"},
		{[]string{"query", inSQL, "totals", "--format", "csv"}, 0, "Bern,2,3.5"},
		{[]string{"init", "--topic", "tagged", "--brokers", brokers, "-o", "-"}, 2, "schema ID 7"},
		{[]string{"init", "--topic", "empty", "--brokers", brokers, "-o", "-"}, 2, "send it some"},
		{[]string{"init", "kafka://" + brokers + "/orders"}, 2, "--topic orders"},
		{[]string{"init", "--topic", "order", "--brokers", brokers, "-o", "-"}, 1, `sampling topic order: topic "order" does not`},
	} {
		var out, errs strings.Builder
		code := daemon.Execute(t.Context(), step.args, &out, &errs)
		if said := out.String() + errs.String(); code != step.code || !strings.Contains(said, step.want) {
			written, _ := os.ReadFile(file)
			t.Fatalf("%s: exit code %d\n%s\n%s", step.args, code, said, written)
		}
	}
}

func TestInitListsTheFieldsOfARegistrysSchema(t *testing.T) {
	t.Parallel()
	schemas := map[string]string{
		"/schemas/ids/1": `{"schema": "{\"type\":\"record\",\"name\":\"R\",\"fields\":[{\"name\":\"city\",\"type\":\"string\"},` +
			`{\"name\":\"qty\",\"type\":\"long\"},{\"name\":\"labels\",\"type\":{\"type\":\"map\",\"values\":\"string\"}}]}"}`,
		"/schemas/ids/2": `{"schemaType": "PROTOBUF", "schema": "syntax = 'proto3'; ` +
			`message R { string city = 1; int64 qty = 2; map<string, string> labels = 3; }"}`,
	}
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, schemas[r.URL.Path])
	}))
	defer registry.Close()
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "avro", "protobuf"))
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
	for topic, value := range map[string]string{
		"avro":     "\x00\x00\x00\x00\x01\x08Bern\x06\x00",
		"protobuf": "\x00\x00\x00\x00\x02\x00\x0a\x04Bern\x10\x03",
	} {
		for range 2 {
			if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		file := filepath.Join(t.TempDir(), "p.yaml")
		var out strings.Builder
		for _, args := range [][]string{
			{"init", "--topic", topic, "--brokers", brokers, "--registry", registry.URL, "-o", file},
			{"run", file, "--until", "caught-up", "--listen", "off"},
			{"query", file, "totals", "--format", "csv"},
		} {
			var errs strings.Builder
			if code := daemon.Execute(t.Context(), args, &out, &errs); code != 0 {
				t.Fatalf("%s: exit code %d\n%s", args, code, &errs)
			}
		}
		written, _ := os.ReadFile(file)
		inSQL := filepath.Join(t.TempDir(), "in_sql.sql")
		for _, args := range [][]string{
			{"init", "--topic", topic, "--brokers", brokers, "--registry", registry.URL, "-o", inSQL},
			{"run", inSQL, "--until", "caught-up", "--listen", "off"},
			{"query", inSQL, "totals", "--format", "csv"},
		} {
			var said strings.Builder
			if code := daemon.Execute(t.Context(), args, &said, &said); code != 0 || args[0] == "query" && !strings.Contains(said.String(), "Bern,2,6") {
				t.Fatalf("%s: exit code %d\n%s", args, code, &said)
			}
		}
		for _, want := range []string{"decode: {" + topic, "city: string", "such as Bern", "qty: int", "# labels", "Bern,2,6"} {
			if all := string(written) + out.String(); !strings.Contains(all, want) {
				t.Errorf("%s: %q is missing in\n%s", topic, want, all)
			}
		}
	}
}

func TestAMisplacedDatabaseURLIsShownWithoutItsPassword(t *testing.T) {
	const url, hint = "postgres://app:hunter2@127.0.0.1:1/shop", "a URL that begins with postgres://"
	for _, c := range []struct {
		args []string
		says string
	}{
		{[]string{"init", "--sql", ""}, "$DATABASE_URL"},
		{[]string{"init", "--sql", "postgresql+psycopg://app:hunter2@127.0.0.1:1/shop"}, hint},
		{[]string{"init", "--sql", "jdbc:postgresql://127.0.0.1:1/shop?user=app&password=hunter2"}, hint},
		{[]string{"init", "--sql", "host=127.0.0.1 port=1 password=hunter2"}, hint},
		{[]string{"init", "--sql=" + url}, "postgres://app:*******@"},
		{[]string{"init", `--sql=password="hunter2"`}, "invalid argument"},
		{[]string{"init", "--sql", "-o", url}, "must end in .sql"},
		{[]string{"doctor", url}, "no such file"},
		{[]string{url}, "unknown command"},
	} {
		var out strings.Builder
		code := daemon.Execute(t.Context(), c.args, &out, &out)
		if got := out.String(); code != 2 || !strings.Contains(got, c.says) || strings.Contains(got, "hunter2") {
			t.Errorf("%q: exit %d\n%s", c.args, code, got)
		}
	}
}
