package decl

import (
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/lang/connectors"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/plan"
)

func ledgerField() *setting.Field {
	return &setting.Field{
		Name: "ledger", Kind: setting.Object,
		Doc: "The history of committed batches, used by `ledger`, `replay` and to rebuild earlier states.",
		Fields: []*setting.Field{
			{
				Name: "changes", Kind: setting.Enum, Enum: []string{"digests", "keep"}, Default: "digests",
				Doc: "`digests` stores a digest of each batch's changes, so replay can find the first batch that " +
					"differs. `keep` also stores the changes on disk, so replay can show the key and both values.",
			},
			{
				Name: "retention", Kind: setting.Object,
				Doc: "Retention limits; the first one reached applies. Entries that replay's starting point or a " +
					"savepoint needs are never trimmed.",
				Fields: []*setting.Field{
					{
						Name: "age", Kind: setting.Duration, Default: "7d",
						Doc: "The maximum age since commit; `0s` is unlimited.",
					},
					{
						Name: "size", Kind: setting.Size, Default: "2GiB",
						Doc: "The maximum disk size, including kept changes; `0` is unlimited.",
					},
					{
						Name: "batches", Kind: setting.Int, Min: 1, Default: "unlimited",
						Doc: "The maximum number of batches.",
					},
				},
			},
			{
				Name: "held", Kind: setting.Object,
				Doc: "Limits the entries that are kept beyond `retention` because a savepoint needs them. An older " +
					"savepoint can still be restored, but not rolled forward with `--to-txid`.",
				Fields: []*setting.Field{
					{
						Name: "age", Kind: setting.Duration, Default: "unlimited",
						Doc: "The maximum age since commit; `0s` is unlimited.",
					},
					{
						Name: "size", Kind: setting.Size, Default: "unlimited",
						Doc: "The maximum disk size, including kept changes; `0` is unlimited.",
					},
				},
			},
			{
				Name: "postgres", Kind: setting.Object,
				Doc: "Stores the ledger, offsets, states and lock in PostgreSQL. The data directory becomes " +
					"disposable, and `run --standby` can take over on any host. See [no-disk.md](no-disk.md).",
				Fields: append(setting.FieldsOf(connectors.PostgresConnection(false)), &setting.Field{
					Name: "lease", Kind: setting.Duration, Default: "10s",
					Doc: "How long after the leader's last heartbeat a standby may take over; at least 200ms.",
				}),
			},
			{
				Name: "kafka", Kind: setting.Object,
				Doc: "Like `postgres`, but in the Kafka topic `tridentd.<pipeline>.journal`, which the first run " +
					"creates.",
				Fields: append(setting.FieldsOf(connectors.KafkaConnection(false)), &setting.Field{
					Name: "lease", Kind: setting.Duration, Default: "10s",
					Doc: "The session timeout of the group that elects the leader. Brokers require at least 6s by " +
						"default.",
				}),
			},
		},
	}
}

// journal returns the place that the setting ledger names. It returns nil if there is none, or after reporting a fault.
func (c *connecting) journal(ledger *setting.Node) plan.JournalService {
	kind, build := "postgres", connectors.NewPostgresJournal
	if k := ledger.Get("kafka"); k != nil {
		if ledger.Get("postgres") != nil {
			c.Add(k.KeyAt, "remove one of them", "the journal is in either postgres or kafka")
		}
		kind, build = "kafka", connectors.NewKafkaJournal
	}
	n := ledger.Get(kind)
	if n == nil && c.d.Cluster != nil {
		kind = "kafka"
		build = connectors.NewKafkaJournal
		n = impliedLedger(c.d.Cluster)
	}
	if n == nil {
		return nil
	}
	place, ok := construct(c, connectorUse{label: "the ledger", at: n.KeyAt, settings: n}, build)
	if !ok {
		return nil
	}
	if _, err := place.Describe(); err != nil {
		msg, hint := diag.MessageAndHint(err)
		c.Add(n.KeyAt, hint, "%s", msg)
	}
	if role := c.d.Settings.Get("zookeeper").Get("role"); role.Str() == "lock" {
		c.Advise(role.At, phrase.Of("write %s", phrase.Global("role", "record").InSQL("zookeeper.role")),
			"a journal in %s already provides the pipeline's lock", kind)
	}
	return place
}

// ledgerOf reads the setting ledger. Omitted settings stay zero, which selects their defaults. A retention age or size
// of 0 in the file means no limit, which the plan writes as -1.
func ledgerOf(n *setting.Node) plan.Ledger {
	l := plan.Ledger{Changes: n.Get("changes").Str() == "keep"}
	r := n.Get("retention")
	if v := r.Get("age"); v != nil {
		l.MaxAge = v.Duration
		if l.MaxAge == 0 {
			l.MaxAge = -1
		}
	}
	if v := r.Get("size"); v != nil {
		l.MaxBytes = v.Int
		if l.MaxBytes == 0 {
			l.MaxBytes = -1
		}
	}
	if v := r.Get("batches"); v != nil {
		l.MaxBatches = v.Int
	}
	held := n.Get("held")
	if v := held.Get("age"); v != nil {
		l.HeldAge = v.Duration
	}
	if v := held.Get("size"); v != nil {
		l.HeldBytes = v.Int
	}
	return l
}

func clusterField() *setting.Field {
	return &setting.Field{
		Name: "cluster", Kind: setting.Object,
		Doc: "Spreads the pipeline over all processes that run it. Implies `ledger: {kafka: {}}`.",
		Fields: []*setting.Field{{
			Name: "slots", Kind: setting.Int, Min: 1, Required: true, Example: "slots: 12",
			Doc: "The number of parts into which states and work are divided, at most 256. Changing it needs a " +
				"savepoint.",
		}},
	}
}

// impliedLedger returns the setting ledger.kafka that the setting cluster stands for.
func impliedLedger(cluster *setting.Node) *setting.Node {
	return &setting.Node{Field: ledgerField().Child("kafka"), At: cluster.KeyAt, KeyAt: cluster.KeyAt}
}
