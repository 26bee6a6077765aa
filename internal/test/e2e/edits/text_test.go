package edits

import (
	"fmt"
	"strings"
)

// file is a version as it is deployed.
type file struct {
	version
	decisions  decisions
	number     int
	broker     string
	savepoints string
	deployment deployment
}

func either(condition bool, yes, no string) string {
	if condition {
		return yes
	}
	return no
}

func (t total) summand() string {
	return either(t.factor > 1, fmt.Sprint("units * ", t.factor), "units") + either(t.lookup != noLookup, " * weight", "")
}

func (f file) sql() string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+";\n", args...) }
	line("SET connections.kafka.brokers = '%s'", f.broker)
	line("SET batch.max_records = 7")
	line("SET migration.auto = true")
	if f.deployment != oneProcess {
		line("SET ledger.kafka.lease = '%s'", lease)
		line(`SET savepoints."to" = '%s'`, f.savepoints)
	}
	if f.deployment == cluster {
		line("SET cluster.slots = 2")
	}
	if settings := f.decisions.settings(); len(settings) > 0 {
		line("SET migration.name = 'edit-%d'", f.number)
		for name, values := range settings {
			line("SET migration.%s = '%s'", name, strings.Join(values, "', '"))
		}
	}
	if f.bounded.enabled {
		b.WriteString(lookupTables)
	}
	c := f.columns
	line("CREATE TYPE area AS ENUM ('north', %s'south')", either(c.wider[3], "'west', ", ""))
	line("CREATE TABLE %s (customer varchar(%s) NOT NULL, units %s%s, price numeric(%s, 2), region area, item int NOT NULL, %s%s)\n"+
		"  WITH (connector = 'kafka', topics = 'orders', format = 'json', %s)",
		f.stream, either(c.wider[0], "20", "2"), either(c.wider[1], "bigint", "int"), either(c.notNull, " NOT NULL", ""),
		either(c.wider[2], "24", "6"), f.bounded.columns(), either(c.withNote, ", note text", ""), f.bounded.options())
	for _, t := range f.totals {
		if !t.removed {
			options := either(f.bounded.enabled && t.hourly, " WITH (emit = 'final')", "")
			line("CREATE MATERIALIZED VIEW %s%s AS %s", t.name, options, t.sql(f.stream, f.bounded))
		}
	}
	for _, r := range f.readers {
		line("CREATE MATERIALIZED VIEW %s AS SELECT count(*) AS n, sum(total) AS total FROM revenue WHERE total >= %d", r.name, r.minTotal)
	}
	if f.bounded.enabled {
		b.WriteString(f.bounded.finalViews(f.stream))
	}
	line("CREATE TABLE published WITH (connector = 'kafka', topic = 'published') AS SELECT customer, total FROM revenue")
	return b.String()
}

func (t total) sql(stream string, b bounded) string {
	key := t.key + either(t.hourly, ", window_start", "")
	selected := []string{key, "sum(" + t.summand() + ") AS total"}
	for k, c := range optionalColumns {
		if t.with[k] {
			selected = append(selected, c.sql+" AS "+c.name)
		}
	}
	var conditions []string
	if t.minUnits > 0 {
		conditions = append(conditions, fmt.Sprint("units >= ", t.minUnits))
	}
	if t.excludes {
		conditions = append(conditions, "customer <> '"+excludedCustomer+"'")
	}
	return "SELECT " + strings.Join(selected, ", ") +
		" FROM " + stream + t.lookup.join(b.eventTime) + either(t.hourly, ", "+b.hours(), "") +
		either(conditions != nil, " WHERE "+strings.Join(conditions, " AND "), "") +
		" GROUP BY " + key +
		either(t.minTotal > 0, fmt.Sprintf(" HAVING sum(%s) >= %d", t.summand(), t.minTotal), "")
}

func (f file) yaml() string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	line("pipeline: shop")
	line("connections: {kafka: {brokers: [%q]}}", f.broker)
	line("batch: {max_records: 7}")
	if f.deployment != oneProcess {
		line("ledger: {kafka: {lease: %s}}", lease)
		line("savepoints: {to: %q}", f.savepoints)
	}
	if f.deployment == cluster {
		line("cluster: {slots: 2}")
	}
	if settings := f.decisions.settings(); len(settings) > 0 {
		line("migration:\n  name: edit-%d", f.number)
		for name, values := range settings {
			line("  %s: "+either(len(values) > 1, "[%s]", "%s"), name, strings.Join(values, ", "))
		}
	}
	line("sources:\n  %s:\n    kafka: {topics: [orders]}\n    decode: json\n    time: {field: at, lateness: 0s}", f.stream)
	line("    types: {customer: string, units: int, price: float, region: string, item: int, at: timestamp}")
	line("streams:")
	for _, t := range f.totals {
		line("  %s:\n    from: %s\n    steps:", t.name, f.stream)
		if t.minUnits > 0 {
			line("      - filter: units >= %d", t.minUnits)
		}
		line("      - group_by: [%s]", t.key)
		if t.hourly {
			line("      - window: {tumbling: 1h}")
		}
		line("      - aggregate:\n          total: sum(%s)", t.summand())
		for k, c := range optionalColumns {
			if t.with[k] {
				line("          %s: %s", c.name, c.yaml)
			}
		}
	}
	for _, r := range f.readers {
		line("  %s: {from: revenue, steps: [{filter: total >= %d}, {aggregate: {n: count(), total: sum(total)}}]}", r.name, r.minTotal)
	}
	line("sinks: {published: {from: revenue, changes: upsert, kafka: {topic: published, key: customer}}}")
	return b.String()
}
