package yaml

import (
	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/internal/plan"
)

// declarationGrammar returns the settings of a pipeline file. The language supplies the three sections that are not part
// of the declaration.
func declarationGrammar(streams, queries, tests *field) *field {
	return &field{
		name: "pipeline file", kind: kindObject,
		doc: "A pipeline: sources, the streams that read them, and the states that the streams maintain.",
		fields: []*field{
			{name: "pipeline", kind: kindName, required: true, doc: "The pipeline name, also used for its data directory and default consumer group.", example: "pipeline: words"},
			batchField(),
			ledgerField(),
			clusterField(),
			{name: "memory_limit", kind: kindSize, min: plan.MinMemoryLimit, def: "GOMEMLIMIT, or half of the cgroup's or machine's memory", doc: "The memory budget for caches, fetched records and in-flight batches. When memory is short, batches shrink and wait for each other."},
			savepointsField(),
			migrationField(),
			connectionsField(),
			keeperField(),
			onBadRecord("The default policy for records that fail decoding or a step."),
			{name: "rejected", kind: kindObject, doc: "The retention of the state `_rejected`, which holds skipped and late rows.", fields: []*field{
				{name: "retention", kind: kindDuration, min: 1, def: "unlimited", doc: "How long a rejected row is kept, in batch time. It may stay up to 10% longer, and until the next batch."},
			}},
			deadLettersField(),
			{name: "sources", kind: kindMap, keys: kindName, required: true, doc: "The inputs, by name.", item: sourceField()},
			{name: "states", kind: kindMap, keys: kindName, doc: "Tables and mirrored states. Undeclared states are kept only in the local store.", item: stateField()},
			streams,
			{name: "sinks", kind: kindMap, keys: kindName, doc: "The outputs. Each batch is written whole and once; destinations identify a sink by its name.", item: sinkField()},
			queries,
			tests,
		},
	}
}

// onBadRecord returns the setting on_bad_record, whose description begins with doc.
func onBadRecord(doc string) *field {
	return &field{
		name: "on_bad_record", kind: kindEnum, enum: []string{"stop", "skip", "dead_letter"}, def: "stop",
		doc: doc + " `stop` fails with the record's location and cause before its batch is applied; `skip` stores it in `_rejected`; `dead_letter` sends it to `dead_letters`.",
	}
}

func stateField() *field {
	own := []*field{staticField(), latestField()}
	return &field{name: "state", kind: kindObject, fields: append(own, connectorFields(connector.States)...)}
}

// connectionsField is the section `connections`: servers that several connectors share.
func connectionsField() *field {
	return &field{name: "connections", kind: kindObject, doc: "Shared server connections.", fields: []*field{
		{name: "kafka", kind: kindObject, doc: "The default Kafka cluster.", fields: settingFields(kafkaConnection(true))},
		{name: "registry", kind: kindObject, doc: "The default schema registry for `avro` and `protobuf`. Not used if they set only `schema`.", fields: registryFields()},
		{name: "postgres", kind: kindObject, doc: "The default PostgreSQL database for states and sinks.", fields: settingFields(postgresConnection(true))},
		{name: "redis", kind: kindObject, doc: "The default Redis database.", fields: settingFields(redisConnection(true))},
	}}
}
