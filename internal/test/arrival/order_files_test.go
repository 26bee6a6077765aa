package arrival

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/roworder"
	"github.com/tridentd/tridentd/spec"
)

func parse(t *testing.T, name, text string) *plan.Plan {
	t.Helper()
	p, err := spec.Parse(name, []byte(text), spec.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return must(p.Plan())
}

// observers has a place for the steps that the even events take. Scripted runs open no source and no sink.
const observers = `
pipeline: order
sources:
  events:
    file: {paths: [unused]}
    decode: json
    types: {n: int, account: int, at: timestamp}
    time: {field: at, lateness: 1s}
states:
  known: {latest: {from: events, key: account, fields: [n]}}
  out_latest: {latest: {from: all, key: account, fields: [n]}}
  out_expiring: {latest: {from: all, key: account, fields: [n], ttl: 1000h}}
  out_history: {latest: {from: all, key: account, fields: [n], history: 1h}}
  out_dedup: {latest: {from: firsts, key: account, fields: [n]}}
  lagged: {latest: {from: previous, key: n, fields: [before]}}
streams:
  even: {from: events, steps: [{filter: n %% 2 == 0}, %s]}
  odd: {from: events, steps: [{filter: n %% 2 == 1}]}
  all: {from: [even, odd], steps: [{filter: n >= 0}]}
  firsts: {from: all, steps: [{dedup: {by: [account]}}]}
  previous: {from: all, steps: [{over: {per: [account], set: {before: lag(n)}}}]}
  out_values:
    from: all
    steps:
      - group_by: [account]
      - aggregate: {f: first(n), l: last(n), c: collect(n), d: count_distinct(at), m: "max_by(n, at)", s: sum(n)}
  out_ttl: {from: all, steps: [{group_by: [account]}, {aggregate: {c: collect(n)}, ttl: 1000h}]}
  out_distinct_ttl:
    from: all
    steps: [{group_by: [account]}, {aggregate: {c: collect(n), d: count_distinct(at)}, ttl: 1000h}]
  out_sliding: {from: all, steps: [{window: {sliding: 4s, every: 2s}}, {group_by: [account]}, {aggregate: {c: collect(n)}}]}
  out_session: {from: all, steps: [{window: {session: 1m}}, {group_by: [account]}, {aggregate: {c: collect(n)}}]}
  out_count: {from: all, steps: [{window: {count: 7}}, {group_by: [account]}, {aggregate: {s: sum(n)}}]}
sinks:
  sink: {from: all, kafka: {brokers: ['127.0.0.1:1'], topic: a, key: string(account)}, fields: [n]}
  upserts: {from: all, kafka: {brokers: ['127.0.0.1:1'], topic: b, key: string(account)}, fields: [n], changes: upsert}
`

func TestOperatorsInYAML(t *testing.T) {
	const lookup = "{lookup: {state: known, key: account, as: k}}"
	for name, steps := range map[string]string{
		"lookup":      lookup,
		"dedup":       "{dedup: {by: [n]}}",
		"repartition": "{repartition: {by: [n], into: 5}}",
		"chain":       "{repartition: {into: 3}}, {dedup: {by: [n]}}, " + lookup,
	} {
		t.Run(name, func(t *testing.T) {
			direct := parse(t, "order.yaml", fmt.Sprintf(observers, "{filter: n >= 0}"))
			checkPath(t, parse(t, "order.yaml", fmt.Sprintf(observers, steps)), direct, 17)
		})
	}
}

const sqlSink = `
CREATE TABLE events (n bigint NOT NULL, account bigint NOT NULL, at timestamptz NOT NULL)
  WITH (connector = 'file', paths = 'unused', format = 'json', event_time = 'at', lateness = '1s');
CREATE TABLE rates (n bigint NOT NULL, rate bigint, since timestamptz NOT NULL)
  WITH (connector = 'file', paths = 'unused', format = 'json', event_time = 'since', lateness = '1s');
CREATE TABLE sink WITH (connector = 'kafka', brokers = '127.0.0.1:1', topic = 'a', key = 'account') AS %s;
`

const asOf = `SELECT e.n + coalesce(r.rate, 0) AS n, e.account FROM events e LEFT JOIN LATERAL
  (SELECT rate FROM rates r WHERE r.n = e.n AND r.since <= e.at ORDER BY r.since DESC LIMIT 1) r ON true`

func TestSinksInSQL(t *testing.T) {
	for name, query := range map[string]string{
		"union":        "SELECT n, account FROM events WHERE n % 2 = 0 UNION ALL SELECT n, account FROM events WHERE n % 2 = 1",
		"as-of lookup": asOf,
	} {
		t.Run(name, func(t *testing.T) {
			pl := parse(t, "order.sql", fmt.Sprintf(sqlSink, query))
			got := run(t, pl, backlog(100, func(int) int { return 0 }))
			checkSequence(t, got["sink/0"], `{"n":%d,"account":0}`, 100)
		})
	}
}

func TestValidateNamesAnOrderThatCannotBeFixed(t *testing.T) {
	pl := parse(t, "order.sql", fmt.Sprintf(sqlSink, asOf+" UNION ALL SELECT n, account FROM events"))
	if got := fmt.Sprint(pl.Report.BatchDependent); !strings.Contains(got, "sink sink "+roworder.CauseMerged) {
		t.Errorf("the exceptions are %s", got)
	}
}
