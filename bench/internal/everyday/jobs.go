// Package everyday has the jobs of the everyday benchmark, the generator of their input, and a model of their results.
// It imports nothing of the engine, so that the model is an independent check. See bench/everyday/README.md.
package everyday

import (
	"embed"
	"fmt"
	"os"
	"slices"
	"strings"
)

//go:embed jobs flink
var files embed.FS

// Job is a pipeline from Kafka to Kafka.
type Job struct {
	Name string
	// InGo is set for the program in the directory hourly, which has no SQL.
	InGo bool
	// FlinkSettings are added to those of bench/peers/flinksql.
	FlinkSettings map[string]string

	model func(in Input, emit func(Row))
}

// Jobs lists all jobs.
var Jobs = []Job{
	{Name: "route", model: route},
	{Name: "enrich", model: enrich},
	{Name: "hourly", model: hourly, FlinkSettings: map[string]string{
		"table.exec.mini-batch.enabled": "false",
		"table.exec.state.ttl":          "1 h",
	}},
	{Name: "hourly-go", model: hourly, InGo: true},
	{Name: "unpaid", model: unpaid},
	{Name: "sessions", model: sessions},
	{Name: "buyers", model: buyers},
	{Name: "velocity", model: velocity},
	{Name: "hop", model: hop},
}

// Find returns the job with a name.
func Find(name string) (Job, error) {
	var names []string
	for _, j := range Jobs {
		if j.Name == name {
			return j, nil
		}
		names = append(names, j.Name)
	}
	return Job{}, fmt.Errorf("there is no job %q; the jobs are %s", name, strings.Join(names, ", "))
}

// Limits are the settings of a run. Zero leaves a default.
type Limits struct {
	Batch     int64 // records of a topic in a batch
	MemoryMiB int64
}

// MaxRecords is the most that a batch reads from one partition.
func (l Limits) MaxRecords() int64 { return (l.Batch + Partitions - 1) / Partitions }

// SQL returns the job's file for tridentd, which reads the variables KAFKA_BROKERS, TOPICS (a prefix) and OUTPUT.
func (j Job) SQL(l Limits) ([]byte, error) {
	var settings []byte
	if l.Batch > 0 {
		settings = fmt.Appendf(settings, "SET batch.max_records = %d;\n", l.MaxRecords())
	}
	if l.MemoryMiB > 0 {
		settings = fmt.Appendf(settings, "SET memory_limit = '%dMiB';\n", l.MemoryMiB)
	}
	text, err := files.ReadFile("jobs/" + j.Name + ".sql")
	return slices.Concat(settings, text), err
}

// FlinkSQL returns the job's statements for Flink. They read the topics with a prefix to their present end.
func (j Job) FlinkSQL(broker, prefix, output string) ([]string, error) {
	text, err := files.ReadFile("flink/" + j.Name + ".sql")
	if err != nil {
		return nil, err
	}
	kafka := fmt.Sprintf(`'connector' = 'kafka', 'properties.bootstrap.servers' = '%s',
		'format' = 'json', 'json.timestamp-format.standard' = 'ISO-8601'`, broker)
	values := map[string]string{
		"TOPICS": prefix,
		"SOURCE": kafka + `, 'properties.max.poll.records' = '5000',
			'scan.startup.mode' = 'earliest-offset', 'scan.bounded.mode' = 'latest-offset'`,
		"SINK": kafka + fmt.Sprintf(`, 'topic' = '%[1]s', 'sink.delivery-guarantee' = 'exactly-once',
			'sink.transactional-id-prefix' = '%[1]s', 'properties.transaction.timeout.ms' = '600000'`, output),
	}
	script := os.Expand(string(text), func(name string) string { return values[name] })
	return strings.Split(strings.TrimSuffix(script, ";\n"), ";\n"), nil
}
