package compat

// This file lists what later releases have corrected in the fixtures without faultPrefix.

// correctedBatches names the correction that affects a fixture's batches, for semantics version 3 and later.
var correctedBatches = map[string]string{
	"5435f998/types-sql":      "column-types",
	"5435f998/operators-yaml": "order by offset",
	"d8447103/operators-yaml": "order by offset",
	"7e3183f9/operators-yaml": "order by offset",
	"b338e9e1/operators-yaml": "order by offset",
	"8657f48b/branches-go":    "order by offset",
	// A replay has not forgotten the keys that these releases had, so it rejects fewer rows after the upgrade.
	"5435f998/updating-yaml": "late records in deduplications",
	"5435f998/updating-go":   "late records in deduplications",
	"d8447103/updating-yaml": "late records in deduplications",
	"7e3183f9/updating-yaml": "late records in deduplications",
}

// refusedBatches names the appending sink that holds a fixture's recorded batch, if a correction changes its output.
var refusedBatches = map[string]string{"8657f48b/branches-go": "audit"}

// rewrittenTopics names the upserting sink of a fixture that gets all its rows again, because its table is filled again.
var rewrittenTopics = map[string]string{
	"5435f998/kafka-cluster": "topic prices",
	"d8447103/kafka-cluster": "topic prices",
}

// correctedRows lists the tables of a fixture that must differ from the release's after resuming, because an upgrade step
// corrects them. The tests of that step check their rows.
var correctedRows = map[string][]string{
	// retractions
	"f7d0d45/chained": {"state all"},
	// event-ttl, and in the first one also retractions
	"f7d0d45/operators-yaml":  {"state expiring", "state sliding_updates"},
	"f7d0d45/operators-go":    {"state expiring"},
	"7c4376b5/operators-yaml": {"state expiring"},
	"7c4376b5/operators-go":   {"state expiring"},
	// event-ttl, and late rows in as-of lookups
	"7c4376b5/updating-yaml": append([]string{"state first_check"}, answeredLateRows...),
	"7c4376b5/updating-go":   append([]string{"state first_check"}, answeredLateRows...),
	// late rows in as-of lookups
	"5435f998/updating-yaml":  answeredLateRows,
	"5435f998/updating-go":    answeredLateRows,
	"d8447103/updating-yaml":  answeredLateRows,
	"7e3183f9/updating-yaml":  answeredLateRows,
	"5435f998/relational-sql": answeredLateRows,
	"d8447103/relational-sql": answeredLateRows,
	"7e3183f9/relational-sql": answeredLateRows,
	"b338e9e1/relational-sql": answeredLateRows,
	"8657f48b/relational-sql": answeredLateRows,
	// column-types
	"5435f998/types-sql": {"state typed"},
}

// answeredLateRows are the tables that differ because a lookup answers the late rows that the release rejected.
var answeredLateRows = []string{"state as_of_check", "state _rejected"}
