package values

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
)

// The database table whose columns change, and the statements whose events are recorded after those of its two rows.
const (
	createOrders = `CREATE TABLE orders (id int PRIMARY KEY, amount int, note text);
		INSERT INTO orders VALUES (1, 10, 'a'), (2, 5, 'b');`
	alterOrders = `ALTER TABLE orders RENAME amount TO net_amount; UPDATE orders SET net_amount = 11 WHERE id = 1;
		ALTER TABLE orders DROP note; UPDATE orders SET net_amount = 6 WHERE id = 2;`
	orderChanges = 2
)

const exitStopped = 4

func ordersPipeline(source events, options string) string {
	return fmt.Sprintf(`SET on_bad_record = 'skip';
		CREATE TABLE orders (id int PRIMARY KEY, amount int, note text) WITH (%s%s);`, source.options, options)
}

func (p project) expectOrders(want string) {
	p.t.Helper()
	if got := p.exits(0, "query", "orders", "--format", "csv"); !strings.Contains(got, "id,amount,note\n"+want) {
		p.t.Errorf("the table has\n%s\nwant\n%s", got, want)
	}
}

func expectText(t *testing.T, printed string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(printed, part) {
			t.Errorf("the output lacks %q:\n%s", part, printed)
		}
	}
}

// Each change of the columns comes as the first event after a restart, and the first also after a migration.
// The test follows the remedies.
func TestRemedyForColumnMissing(t *testing.T) {
	for _, format := range []string{"schemas", "avro", "plain"} {
		t.Run(format, func(t *testing.T) {
			t.Parallel()
			p, lines := newProject(t), recorded(t, "testdata", "default", format, "orders")
			source := newEvents(p, format)
			source.add(lines[:2]...)
			p.run(0, ordersPipeline(source, ""))
			p.exits(0, "migrate", "--rebuild", "orders")

			source.add(lines[2])
			const renamed = `renamed."amount" = 'NEW_NAME'`
			for range 2 {
				expectText(t, p.run(exitStopped, ordersPipeline(source, "")), "lacks the column amount", renamed, string(batch.CodeColumnMissing))
			}
			p.expectOrders("1,10,a\n2,5,b\n")
			options := ", " + strings.Replace(renamed, "NEW_NAME", "net_amount", 1)
			p.run(0, ordersPipeline(source, options))
			p.expectOrders("1,11,a\n2,5,b\n")

			source.add(lines[3])
			const dropped = "dropped = 'note'"
			expectText(t, p.run(exitStopped, ordersPipeline(source, options)), "lacks the column note", dropped)
			p.run(0, ordersPipeline(source, options+", "+dropped))
			p.expectOrders("1,11,a\n2,6,\n")
			p.exits(0, "replay", "--verify")
		})
	}
}

func TestAConverterThatOmitsNulls(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	source := newEvents(p, "plain")
	source.add(`{"op":"c","after":{"id":1,"amount":10,"note":"a"},"source":{"table":"orders","lsn":1}}`)
	p.run(0, ordersPipeline(source, ""))
	source.add(`{"op":"u","after":{"id":1,"amount":10},"source":{"table":"orders","lsn":2}}`)
	expectText(t, p.run(exitStopped, ordersPipeline(source, "")), "lacks the column note", "omits_nulls = ")
	p.expectOrders("1,10,a\n")
	p.run(0, ordersPipeline(source, ", omits_nulls = true"))
	p.expectOrders("1,10,\n")
}

func TestRemedyForSharedKey(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	source := newEvents(p, "plain")
	source.add(`{"op":"c","after":{"id":1,"amount":10,"note":"a"},"source":{"name":"east","table":"orders","ts_ms":1}}`)
	p.run(0, ordersPipeline(source, ""))
	source.add(`{"op":"c","after":{"id":1,"amount":5,"note":"b"},"source":{"name":"west","table":"orders","ts_ms":2}}`)
	expectText(t, p.run(exitStopped, ordersPipeline(source, "")), string(batch.CodeSharedKey), "_topic", "shared_keys = ")
	p.expectOrders("1,10,a\n")
	p.run(0, ordersPipeline(source, ", shared_keys = true"))
	p.expectOrders("1,5,b\n")

	p.expectSum(summing("_topic text, id int, amount int, PRIMARY KEY (_topic, id)", source.options, "amount"), "15")
}

func TestFlattenedShardsDoNotOverwriteEachOther(t *testing.T) {
	t.Parallel()
	cluster := must(kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "east", "west")))
	t.Cleanup(cluster.Close)
	b := broker{t: t, addr: cluster.ListenAddrs()[0]}
	for _, topic := range []string{"east", "west"} {
		r := &kgo.Record{Topic: topic, Key: []byte(`{"id":1}`), Value: []byte(`{"id":1,"amount":10}`)}
		check(t, b.client().ProduceSync(t.Context(), r).FirstErr())
	}
	p := newProject(t)
	source := "connector = 'kafka', brokers = '" + b.addr + "', topics = 'east,west', format = 'debezium', flattened = true"
	expectText(t, p.run(exitStopped, summing("id int PRIMARY KEY, amount int", source, "amount")), string(batch.CodeSharedKey))
	p.expectSum(summing("_topic text, id int, amount int, PRIMARY KEY (_topic, id)", source+ownGroup(source), "amount"), "20")
}

// Seen from its new name, a renamed column is an added one. Its earlier events may come late, or be repeated.
func TestAddedColumnDoesNotStopTheRun(t *testing.T) {
	for _, format := range []string{"schemas", "avro"} {
		t.Run(format, func(t *testing.T) {
			t.Parallel()
			p, lines := newProject(t), recorded(t, "testdata", "default", format, "orders")
			source := newEvents(p, format)
			pipeline := "CREATE TABLE orders (id int PRIMARY KEY, net_amount int) WITH (" + source.options + ");"
			for _, added := range [][]string{{lines[0], lines[2]}, lines} {
				source.add(added...)
				p.run(0, pipeline)
			}
			expectText(t, p.exits(0, "query", "orders", "--format", "csv"), "1,11\n2,6\n")
		})
	}
}
