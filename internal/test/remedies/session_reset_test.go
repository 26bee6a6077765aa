package remedies

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
)

// sessionSinks writes the number of events in each session to a table and a topic. Closed sessions expire at once.
const sessionSinks = `SET window_retention = '1ms'; SET connections.kafka.brokers = 'BROKER';
CREATE TABLE visits (k text NOT NULL, at timestamptz)
	WITH (connector = 'file', paths = 'in.jsonl', format = 'json', event_time = 'at', lateness = '1h');
CREATE MATERIALIZED VIEW totals WITH (emit = 'updates') AS
	SELECT k, since, count(*) AS n
	FROM (SELECT *, session_start(at, interval '30 minutes') OVER (PARTITION BY k) AS since FROM visits) v GROUP BY 1, 2;
CREATE TABLE one WITH (connector = 'sqlite', path = 'one/out.db', table = 'totals', create_table = true) AS TABLE totals;
CREATE TABLE latest WITH (connector = 'kafka', topic = 'latest') AS TABLE totals;`

// restoredSessions returns a project whose store has been restored. Its sinks have the expired session of old, and two
// sessions of a, of which the store lacks the later. The input that is read again makes them one.
func restoredSessions(t *testing.T, windows *strings.Replacer) kafkaProject {
	t.Parallel()
	broker := embeddedBroker(t)
	p := kafkaProject{newProject(t, "p.sql", windows.Replace(strings.Replace(sessionSinks, "BROKER", broker, 1))), broker}
	p.database("one")
	p.write("key.avsc", `{"type": "record", "name": "Key", "fields": [{"name": "k", "type": "string"},
		{"name": "since", "type": {"type": "long", "logicalType": "timestamp-micros"}}]}`)
	var input string
	visit := func(k, clock string) {
		input += fmt.Sprintf(`{"k":%q,"at":"2024-01-01T%s:00Z"}`+"\n", k, clock)
		p.write("in.jsonl", input)
	}
	visit("old", "01:00")
	for range 4 {
		visit("a", "05:00")
		p.run().succeeds()
	}
	p.subcommand("savepoint create", "--name", "s").succeeds()
	visit("a", "06:00")
	p.run().succeeds()
	p.subcommand("savepoint restore", "s", "--replace", "--any-sinks").succeeds()
	visit("a", "05:20")
	visit("a", "05:40")
	p.latestHolds("a,1 a,4 old,1")
	return p
}

func TestAResetDeletesLaterWindowsAndKeepsExpiredOnes(t *testing.T) {
	const sessions = "session_start(at, interval '30 minutes') OVER (PARTITION BY k)"
	for name, c := range map[string]struct{ bound, want string }{
		"sessions": {sessions, "a,7 old,1"},
		"hours":    {"date_trunc('hour', at)", "a,1 a,6 old,1"},
	} {
		t.Run(name, func(t *testing.T) {
			p := restoredSessions(t, strings.NewReplacer(sessions, c.bound))
			refused := p.subcommand("sinks reset", "--yes").fails(batch.CodeSinkDiffers).prints("keeps its closed windows")
			if strings.Contains(refused.log, "old") {
				t.Errorf("the expired window would be deleted:\n%s", refused.log)
			}
			refused.follow("sinks reset").succeeds()
			p.tableHolds("one", "a,4 old,1")
			p.latestHolds("a,4 old,1")
			p.run().succeeds()
			p.latestHolds(c.want)
		})
	}
}

func TestAResetSaysIfItCannotTellWhichWindowsHaveExpired(t *testing.T) {
	p := restoredSessions(t, strings.NewReplacer("topic = 'latest'", `topic = 'latest', "encode_key.avro.schema" = 'key.avsc'`))
	p.subcommand("sinks reset", "latest", "--yes").fails(batch.CodeSinkDiffers).says("includes its expired windows")
	p.subcommand("sinks reset", "latest", "--delete").prints("includes its expired windows")
	p.latestHolds("a,1 a,4 old,1")
}
