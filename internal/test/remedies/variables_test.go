package remedies

import (
	"strings"
	"testing"
)

func TestCommandsThatUseNoSinkNeedNoneOfItsVariables(t *testing.T) {
	t.Parallel()
	broker := embeddedBroker(t)
	p := counting(t, fromFile, "CREATE TABLE copied WITH "+
		"(connector = 'kafka', topic = 'copied', brokers = '"+broker+"') AS SELECT k FROM events;")
	p.write("in.jsonl", events("a"))
	p.run().succeeds()
	p.edit(broker, "${TRIDENTD_TEST_NEVER_SET}")
	for _, name := range []string{"query", "lag", "offsets show", "savepoint create", "reclaim"} {
		p.subcommand(name).succeeds()
	}
	p.command("replay", "--verify").succeeds()
	for _, name := range []string{"run", "doctor", "migrate", "sinks reset"} {
		p.subcommand(name).says("TRIDENTD_TEST_NEVER_SET is not set")
	}
	p.execute([]string{"validate", p.pipeline}).says("TRIDENTD_TEST_NEVER_SET is not set")
}

func TestSinksOfFollowedViewsNeedNoVariablesUntilTheyAreUsed(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.sql", `
SET connections.postgres.url = 'postgres://127.0.0.1:1/shop';
SET connections.postgres.views = 'totals';
CREATE TABLE copied WITH (connector = 'sqlite', path = '${TRIDENTD_TEST_NEVER_SET}', table = 't') AS SELECT * FROM totals;`)
	p.execute([]string{"validate", p.pipeline}).succeeds()
	p.subcommand("savepoint list").succeeds()
	for _, name := range []string{"status", "pause", "ledger", "reclaim", "savepoint create"} {
		if log := p.subcommand(name).log; strings.Contains(log, "is not set") {
			t.Errorf("%s: %s", name, log)
		}
	}
	p.run().says("TRIDENTD_TEST_NEVER_SET is not set")
}

func TestCommandsThatUseNoSinkNeedNoneOfItsOAuthVariables(t *testing.T) {
	t.Parallel()
	options := "brokers = '" + embeddedBroker(t) + "'"
	p := counting(t, fromFile, "CREATE TABLE copied WITH "+
		"(connector = 'kafka', topic = 'copied', "+options+") AS SELECT k FROM events;")
	p.write("in.jsonl", events("a"))
	p.run().succeeds()
	withOAuth := options + ", sasl.mechanism = 'OAUTHBEARER'"
	for _, name := range []string{"token_url", "client_id", "client_secret", "scope", "extensions"} {
		withOAuth += ", sasl." + name + " = '${TRIDENTD_TEST_NEVER_SET}'"
	}
	p.edit(options, withOAuth)
	p.subcommand("query").succeeds()
	p.run().says("TRIDENTD_TEST_NEVER_SET is not set")
}
