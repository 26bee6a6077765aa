package spec

import (
	"slices"

	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/engine"
)

// grammar is the whole of what a pipeline's file may hold.
func grammar() *field {
	return &field{
		name: "pipeline file", kind: kindObject,
		doc: "A pipeline: sources, the streams of rows that begin at them, and the states that the streams keep.",
		fields: []*field{
			{name: "pipeline", kind: kindName, required: true, doc: "The pipeline's name. Its data lies in a directory of this name, and its Kafka group carries it unless `group` says otherwise.", example: "pipeline: words"},
			batchField(),
			ledgerField(),
			{name: "memory_limit", kind: kindSize, min: engine.MinMemoryLimit, def: "GOMEMLIMIT, or half of the cgroup's or machine's memory", doc: "What a run may keep in memory. Caches, fetched records and batches in flight get their shares of it; as long as memory is short, batches are small and wait for each other."},
			savepointsField(),
			connectionsField(),
			keeperField(),
			onBadRecord("What happens to a record that can't be decoded or whose step fails; sources may differ."),
			{name: "rejected", kind: kindObject, doc: "The state `_rejected`.", fields: []*field{
				{name: "retention", kind: kindDuration, min: 1, def: "no bound", doc: "How long a row is kept, in batch time. It stays up to a tenth longer, and until the next batch."},
			}},
			deadLettersField(),
			{name: "sources", kind: kindMap, keys: kindName, required: true, doc: "Where records come from, by the names that streams refer to.", item: sourceField()},
			{name: "states", kind: kindMap, keys: kindName, doc: "States that are not simply kept in the local database. A state that isn't declared here is.", item: stateField()},
			{name: "streams", kind: kindMap, keys: kindName, doc: "What is done with the records, by the names of the streams.", item: streamField()},
			{name: "sinks", kind: kindMap, keys: kindName, doc: "Where rows go outside, each batch's whole and once, by the names that the targets know them by.", item: sinkField()},
			{name: "queries", kind: kindMap, keys: kindName, doc: "Questions that the pipeline answers, by their names: see [query-streams.md](query-streams.md).", item: queryField()},
			testsField(),
		},
	}
}

func onBadRecord(doc string) *field {
	return &field{
		name: "on_bad_record", kind: kindEnum, enum: []string{"stop", "skip", "dead_letter"}, def: "stop",
		doc: doc + " `stop` ends the pipeline with the record's place and the cause, before anything of its batch is applied; `skip` puts it into the state `_rejected` and goes on; `dead_letter` sends it to the place that `dead_letters` names, and goes on.",
	}
}

func batchField() *field {
	return &field{name: "batch", kind: kindObject, doc: "How records are cut into batches. None of it changes what a batch of given ranges computes.", fields: []*field{
		{name: "max_records", kind: kindInt, min: 1, def: "adaptive, at most 200,000", doc: "The most records of one source partition in one batch."},
		{name: "max_bytes", kind: kindSize, min: 1, def: "64MiB", doc: "The most raw bytes of keys, values and headers in all batches in flight. Where their changes would take more than that, fewer are in flight, down to two."},
		{name: "max_pending", kind: kindInt, min: 1, def: "4", doc: "How many batches may be in flight."},
		{name: "interval", kind: kindDuration, def: "0s", doc: "The least time between the beginnings of two batches."},
		{name: "timeout", kind: kindDuration, def: "none", doc: "How long an attempt may take before it counts as a transient failure."},
		{name: "retries", kind: kindObject, doc: "How transient failures (a server that is away, a time-out) are tried again.", fields: []*field{
			{name: "min", kind: kindDuration, def: "100ms", doc: "The first back-off; it doubles from attempt to attempt."},
			{name: "max", kind: kindDuration, def: "30s", doc: "The longest back-off."},
			{name: "attempts", kind: kindInt, min: 1, def: "no bound", doc: "How many attempts a batch has before the pipeline stops."},
			{name: "for", kind: kindDuration, def: "no bound", doc: "How long a batch may be tried again before the pipeline stops."},
		}},
	}}
}

func sourceDecode() *field {
	f := decodeField("What a record's value is. `json`: one document; an object gives its fields, anything else the field `value`. `csv`: delimited text behind a header line. `string`: UTF-8 text, in the field `value`. `bytes`: bytes as they are, in the field `value`. `avro`, `protobuf`: the fields of a record by its schema, which a registry or a file holds. `parquet`: the rows of Parquet files. `debezium`: [change events](formats.md#change-data-capture).")
	f.enum = append(f.enum, "string", "bytes", "avro", "protobuf", "parquet", "debezium")
	f.enumOr.fields = append(append(f.enumOr.fields, schemaFormats()...), debeziumField())
	return f
}

func decodeField(doc string) *field {
	return &field{
		name: "decode", kind: kindEnum, enum: []string{"json", "csv"}, doc: doc,
		enumOr: &field{kind: kindObject, fields: []*field{
			{name: "csv", kind: kindObject, operator: true, doc: "CSV with options.", fields: []*field{
				{name: "null_values", kind: kindList, item: &field{kind: kindString}, def: "none", example: `null_values: ["NA", ""]`, doc: "Texts that stand for null, in every column."},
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
		{name: "time", kind: kindObject, doc: "Event time. Windows need it.", fields: []*field{
			{name: "field", kind: kindRef, doc: "The field that holds a record's time; its declared type must be a timestamp."},
			{name: "expr", kind: kindExpr, doc: "Instead of `field`: an expression that gives the time, such as `timestamp(day + \" \" + clock)`."},
			{name: "lateness", kind: kindDuration, def: "0s", doc: "How far the watermark stays behind the largest time seen: how late a record may come."},
			{name: "idle", kind: kindDuration, def: "1m", doc: "After this time at its log's end a partition no longer holds the watermark back."},
			{name: "future", kind: kindDuration, def: "1h", doc: "A row whose time is further than this ahead of the batch's clock goes to `_rejected`, or to the dead letters where `on_bad_record` says so."},
		}},
		onBadRecord("As the setting of the whole pipeline, for this source."),
		{name: "load", kind: kindEnum, enum: []string{"first"}, def: "with the others", doc: "`first`: the other sources wait until this one has been read to the end that it has when the pipeline is first started, so that what is looked up in a table of it is there."},
	})}
}

func stateField() *field {
	return &field{name: "state", kind: kindObject, fields: slices.Concat([]*field{
		{name: "static", kind: kindObject, operator: true, doc: "A table that is read whole when the pipeline starts, for `lookup`.", fields: []*field{
			{name: "file", kind: kindObject, operator: true, required: true, doc: "The files that hold the table.", fields: settingFields(fileSourceSettings())},
			tableDecode(),
			typesField(),
			{name: "key", kind: kindRef, required: true, doc: "The field by which rows are looked up. Each of its values may occur once."},
		}},
		latestField(),
	}, connectorFields(connector.States))}
}
