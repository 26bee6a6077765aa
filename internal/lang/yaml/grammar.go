package yaml

import (
	"slices"

	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/internal/plan"
)

// grammar is the whole of what a pipeline's file may hold.
func grammar() *field {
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
			{name: "streams", kind: kindMap, keys: kindName, doc: "The processing steps, as named streams.", item: streamField()},
			{name: "sinks", kind: kindMap, keys: kindName, doc: "The outputs. Each batch is written whole and once; destinations identify a sink by its name.", item: sinkField()},
			{name: "queries", kind: kindMap, keys: kindName, doc: "Queries that the pipeline serves. See [query-streams.md](query-streams.md).", item: queryField()},
			testsField(),
		},
	}
}

func onBadRecord(doc string) *field {
	return &field{
		name: "on_bad_record", kind: kindEnum, enum: []string{"stop", "skip", "dead_letter"}, def: "stop",
		doc: doc + " `stop` fails with the record's location and cause before its batch is applied; `skip` stores it in `_rejected`; `dead_letter` sends it to `dead_letters`.",
	}
}

func batchField() *field {
	return &field{name: "batch", kind: kindObject, doc: "The size and pace of batches, and their retries. These settings never change the result for given offset ranges.", fields: []*field{
		{name: "max_records", kind: kindInt, min: 1, def: "adaptive, at most 200,000", doc: "The maximum records per partition per batch."},
		{name: "max_bytes", kind: kindSize, min: 1, def: "64MiB", doc: "The maximum size of the records (keys, values and headers) in all batches in flight. If the changes to the states are larger than this, fewer batches run at once, but at least two. If no limit under `batch` is set, a backlog may use 128MiB where that reduces the output."},
		{name: "max_pending", kind: kindInt, min: 1, def: "4", doc: "The maximum number of in-flight batches."},
		{name: "interval", kind: kindDuration, def: "0s", doc: "The minimum time between batch starts."},
		{name: "timeout", kind: kindDuration, def: "none", doc: "The timeout per attempt. Exceeding it is a transient failure."},
		{name: "retries", kind: kindObject, doc: "Retries of transient failures, such as timeouts and unreachable servers.", fields: []*field{
			{name: "min", kind: kindDuration, def: "100ms", doc: "The initial backoff, doubled after each attempt."},
			{name: "max", kind: kindDuration, def: "30s", doc: "The maximum backoff."},
			{name: "attempts", kind: kindInt, min: 1, def: "unlimited", doc: "Attempts per batch before the pipeline stops."},
			{name: "for", kind: kindDuration, def: "unlimited", doc: "How long a batch is retried before the pipeline stops."},
		}},
	}}
}

func sourceDecode() *field {
	f := decodeField("The value format. `json`: an object's fields, or any other document as `value`. `csv`: delimited text with a header. `string` (UTF-8), `bytes`: the field `value`. `avro`, `protobuf`: decoded with a schema file or registry. `parquet`: Parquet files. `debezium`: [change events](formats.md#change-data-capture).")
	f.enum = append(f.enum, "string", "bytes", "avro", "protobuf", "parquet", "debezium")
	f.enumOr.fields = append(append(f.enumOr.fields, schemaFormats()...), debeziumField())
	return f
}

func decodeField(doc string) *field {
	return &field{
		name: "decode", kind: kindEnum, enum: []string{"json", "csv"}, doc: doc,
		enumOr: &field{kind: kindObject, fields: []*field{
			{name: "csv", kind: kindObject, operator: true, doc: "CSV with options.", fields: []*field{
				{name: "null_values", kind: kindList, item: &field{kind: kindString}, def: "none", example: `null_values: ["NA", ""]`, doc: "Strings read as null in any column."},
				{
					name: "nulls", kind: kindEnum, enum: []string{"unquoted"}, def: "quotes make no difference",
					doc: "`unquoted` reads CSV as PostgreSQL's `COPY` writes it: an empty cell is null, and `\"\"` is empty. " +
						"With `null_values`, those are null instead, unless they are in quotes.",
				},
			}},
		}},
	}
}

func sourceField() *field {
	return &field{name: "source", kind: kindObject, fields: slices.Concat(connectorFields(connector.Sources), []*field{
		sourceDecode(),
		decodeKeyField(),
		tombstonesField(),
		typesField(),
		{name: "time", kind: kindObject, doc: "Event time, which windows need.", fields: []*field{
			{name: "field", kind: kindRef, doc: "The event time field, declared as a timestamp."},
			{name: "expr", kind: kindExpr, doc: "An expression instead of `field`, such as `timestamp(day + \" \" + clock)`."},
			{name: "lateness", kind: kindDuration, def: "0s", doc: "How far out of order events may arrive. The watermark stays this far behind the latest event time."},
			{name: "idle", kind: kindDuration, def: "1m", doc: "A partition that has had no new record for this long no longer holds back the watermark."},
			{name: "future", kind: kindDuration, def: "1h", doc: "A row whose time is more than this ahead of the batch timestamp is rejected. It goes to `_rejected`, or to `dead_letters` under that policy."},
		}},
		onBadRecord("Overrides the pipeline's policy."),
		{name: "load", kind: kindEnum, enum: []string{"first"}, def: "with the others", doc: "Fills this source's tables before any lookup: the other sources wait until it has reached the end that it had when the pipeline first started."},
	})}
}

func stateField() *field {
	return &field{name: "state", kind: kindObject, fields: slices.Concat([]*field{
		{name: "static", kind: kindObject, operator: true, doc: "A `lookup` table, loaded at startup.", fields: []*field{
			{name: "file", kind: kindObject, operator: true, required: true, doc: "The table's files.", fields: settingFields(fileSourceSettings())},
			tableDecode(),
			typesField(),
			{name: "key", kind: kindRef, required: true, doc: "The lookup field. Its values must be unique."},
		}},
		latestField(),
	}, connectorFields(connector.States))}
}
