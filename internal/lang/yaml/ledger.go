package yaml

import "github.com/tridentd/tridentd/internal/plan"

func ledgerField() *field {
	return &field{name: "ledger", kind: kindObject, doc: "The history of committed batches, used by `ledger`, `replay` and to rebuild earlier states.", fields: []*field{
		{
			name: "changes", kind: kindEnum, enum: []string{"digests", "keep"}, def: "digests",
			doc: "`digests` stores a digest of each batch's changes, so replay can find the first batch that differs. `keep` also stores the changes on disk, so replay can show the key and both values.",
		},
		{name: "retention", kind: kindObject, doc: "Retention limits; the first one reached applies. Entries that replay's starting point or a savepoint needs are never trimmed.", fields: []*field{
			{name: "age", kind: kindDuration, def: "7d", doc: "The maximum age since commit; `0s` is unlimited."},
			{name: "size", kind: kindSize, def: "2GiB", doc: "The maximum disk size, including kept changes; `0` is unlimited."},
			{name: "batches", kind: kindInt, min: 1, def: "unlimited", doc: "The maximum number of batches."},
		}},
		{name: "held", kind: kindObject, doc: "Limits the entries that are kept beyond `retention` because a savepoint needs them. An older savepoint can still be restored, but not rolled forward with `--to-txid`.", fields: []*field{
			{name: "age", kind: kindDuration, def: "unlimited", doc: "The maximum age since commit; `0s` is unlimited."},
			{name: "size", kind: kindSize, def: "unlimited", doc: "The maximum disk size, including kept changes; `0` is unlimited."},
		}},
		{
			name: "postgres", kind: kindObject,
			doc:    "Stores the ledger, offsets, states and lock in PostgreSQL. The data directory becomes disposable, and `run --standby` can take over on any host. See [no-disk.md](no-disk.md).",
			fields: append(settingFields(postgresConnection(false)), &field{name: "lease", kind: kindDuration, def: "10s", doc: "How long after the leader's last heartbeat a standby may take over; at least 200ms."}),
		},
		{
			name: "kafka", kind: kindObject,
			doc:    "Like `postgres`, but in the Kafka topic `tridentd.<pipeline>.journal`, which the first run creates.",
			fields: append(settingFields(kafkaConnection(false)), &field{name: "lease", kind: kindDuration, def: "10s", doc: "The session timeout of the group that elects the leader. Brokers require at least 6s by default."}),
		},
	}}
}

// journal returns the place that the setting ledger names. It returns nil if there is none, or after reporting a fault.
func (c *checker) journal(ledger *node) plan.JournalService {
	kind, build := "postgres", newPostgresJournal
	if k := ledger.get("kafka"); k != nil {
		if ledger.get("postgres") != nil {
			c.add(k.keyAt, "remove one of them", "the ledger is in either postgres or kafka")
		}
		kind, build = "kafka", newKafkaJournal
	}
	n := ledger.get(kind)
	if n == nil && c.d.cluster != nil {
		kind, build, n = "kafka", newKafkaJournal, impliedLedger(c.d.cluster)
	}
	if n == nil {
		return nil
	}
	place, ok := construct(c, connectorUse{label: "the ledger", at: n.keyAt, settings: n}, build)
	if !ok {
		return nil
	}
	if _, err := place.Describe(); err != nil {
		msg, hint := saying(err)
		c.add(n.keyAt, hint, "%s", msg)
	}
	if role := c.d.settings.get("zookeeper").get("role"); role.str() == "lock" {
		c.add(role.at, "write role: record", "a ledger in %s already provides the pipeline's lock", kind)
	}
	return place
}

// ledgerOf reads the setting ledger. Nothing in it is its default.
func ledgerOf(n *node) plan.Ledger {
	l := plan.Ledger{Changes: n.get("changes").str() == "keep"}
	r := n.get("retention")
	if v := r.get("age"); v != nil {
		if l.MaxAge = v.dur; l.MaxAge == 0 {
			l.MaxAge = -1
		}
	}
	if v := r.get("size"); v != nil {
		if l.MaxBytes = v.num; l.MaxBytes == 0 {
			l.MaxBytes = -1
		}
	}
	if v := r.get("batches"); v != nil {
		l.MaxBatches = v.num
	}
	held := n.get("held")
	if v := held.get("age"); v != nil {
		l.HeldAge = v.dur
	}
	if v := held.get("size"); v != nil {
		l.HeldBytes = v.num
	}
	return l
}

func clusterField() *field {
	return &field{
		name: "cluster", kind: kindObject,
		doc: "Spreads the pipeline over all processes that run it. Implies `ledger: {kafka: {}}`.",
		fields: []*field{{
			name: "slots", kind: kindInt, min: 1, required: true, example: "slots: 12",
			doc: "The number of parts into which states and work are divided, at most 256. Changing it needs a savepoint.",
		}},
	}
}

// impliedLedger returns the setting ledger.kafka that the setting cluster stands for.
func impliedLedger(cluster *node) *node {
	return &node{field: ledgerField().child("kafka"), at: cluster.keyAt, keyAt: cluster.keyAt}
}
