package decl

import (
	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/internal/lang/connectors"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/plan"
)

// Grammar returns the settings of a pipeline file. The language supplies the three sections that are not part
// of the declaration.
func Grammar(streams, queries, tests *setting.Field) *setting.Field {
	return &setting.Field{
		Name: "pipeline file", Kind: setting.Object,
		Doc: "A pipeline: sources, the streams that read them, and the states that the streams maintain.",
		Fields: []*setting.Field{
			{
				Name: "pipeline", Kind: setting.Name, Required: true,
				Doc:     "The pipeline name, also used for its data directory and default consumer group.",
				Example: "pipeline: words",
			},
			{
				Name: "revision", Kind: setting.Int, Min: 1, Default: "none",
				Doc: "The number of this version of the pipeline. Once it has run, a version with a lower number " +
					"or with none is refused, so an old standby cannot undo a rollout.",
			},
			batchField(),
			ledgerField(),
			clusterField(),
			{
				Name: "memory_limit", Kind: setting.Size, Min: plan.MinMemoryLimit,
				Default: "GOMEMLIMIT, or half of the cgroup's or machine's memory",
				Doc: "The memory budget for caches, fetched records and in-flight batches. When memory is short, " +
					"batches shrink and wait for each other.",
			},
			savepointsField(),
			migrationField(),
			connectionsField(),
			keeperField(),
			defaultPolicyField(),
			{
				Name: "rejected", Kind: setting.Object,
				Doc: "The retention of the state `_rejected`, which holds skipped and late rows.",
				Fields: []*setting.Field{
					{
						Name: "retention", Kind: setting.Duration, Min: 1, Default: "unlimited",
						Doc: "How long a rejected row is kept, in batch time. It may stay up to 10% longer, and " +
							"until the next batch.",
					},
				},
			},
			deadLettersField(),
			defaultDecimalsField(),
			{
				Name: "sources", Kind: setting.Map, Keys: setting.Name, Required: true, Doc: "The inputs, by name.",
				Item: sourceField(),
			},
			{
				Name: "states", Kind: setting.Map, Keys: setting.Name,
				Doc:  "Tables and mirrored states. Undeclared states are kept only in the local store.",
				Item: stateField(),
			},
			streams,
			{
				Name: "sinks", Kind: setting.Map, Keys: setting.Name,
				Doc:  "The outputs. Each batch is written whole and once; destinations identify a sink by its name.",
				Item: sinkField(),
			},
			queries,
			tests,
		},
	}
}

// OnBadRecord returns the setting on_bad_record for a part of the pipeline, with the description doc.
func OnBadRecord(doc string) *setting.Field {
	return &setting.Field{
		Name: "on_bad_record", Kind: setting.Enum, Enum: []string{"stop", "skip", "dead_letter"},
		Default: "the pipeline's", Doc: doc,
	}
}

// defaultPolicyField returns the setting on_bad_record of the whole pipeline.
func defaultPolicyField() *setting.Field {
	f := OnBadRecord("The default policy for records that fail decoding or a step. `stop` fails with the record's " +
		"location and cause before its batch is applied; `skip` stores it in `_rejected`; `dead_letter` sends it to " +
		"`dead_letters`.")
	f.Default = "stop"
	return f
}

func stateField() *setting.Field {
	own := []*setting.Field{staticField(), LatestField()}
	return &setting.Field{
		Name: "state", Kind: setting.Object, Fields: append(own, connectorFields(connector.States)...),
	}
}

// connectionsField is the section `connections`: servers that several connectors share.
func connectionsField() *setting.Field {
	return &setting.Field{
		Name: "connections", Kind: setting.Object, Doc: "Shared server connections.", Fields: []*setting.Field{
			{
				Name: "kafka", Kind: setting.Object, Doc: "The default Kafka cluster.",
				Fields: setting.FieldsOf(connectors.KafkaConnection(true)),
			},
			{
				Name: "registry", Kind: setting.Object,
				Doc:    "The default schema registry for `avro` and `protobuf`. Not used if they set only `schema`.",
				Fields: registryFields(),
			},
			{
				Name: "postgres", Kind: setting.Object, Doc: "The default PostgreSQL database for sources, states and sinks.",
				Fields: setting.FieldsOf(append(connectors.PostgresConnection(true), connectors.ReplicationSettings(true)...)),
			},
			{
				Name: "redis", Kind: setting.Object, Doc: "The default Redis database.",
				Fields: setting.FieldsOf(connectors.RedisConnection(true)),
			},
		},
	}
}
