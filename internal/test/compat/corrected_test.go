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
	"7c4376b5/updating-yaml":  {"state first_check"},
	"7c4376b5/updating-go":    {"state first_check"},
	// column-types
	"5435f998/types-sql": {"state typed"},
}
