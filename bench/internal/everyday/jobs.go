// Package everyday has the jobs of the everyday benchmark, the generator of their input, and a model of their results.
// It imports nothing of the engine, so that the model is an independent check. See bench/everyday/README.md.
package everyday

import (
	"embed"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

//go:embed jobs flink
var files embed.FS

// Job is a pipeline that reads Kafka.
type Job struct {
	Name string
	// InGo is set for the program in the directory hourly, which has no SQL.
	InGo bool
	// IsView is set if the rows are kept in the view result. Other jobs write them to Kafka.
	IsView bool
	// FlinkSettings are added to those of bench/peers/flinksql.
	FlinkSettings map[string]string

	model func(Input, emitter)
	wait  Millis // how far beyond an order's minute the watermark must be for its first row
}

// Jobs lists all jobs.
var Jobs = []Job{
	{Name: "route", model: route},
	{Name: "enrich", model: enrich},
	{Name: "hourly", model: hourly, wait: 10 * minute, FlinkSettings: map[string]string{
		"table.exec.mini-batch.enabled": "false",
		"table.exec.state.ttl":          "1 h",
	}},
	{Name: "hourly-go", model: hourly, wait: 10 * minute, InGo: true},
	{Name: "unpaid", model: unpaid, wait: 30 * minute},
	{Name: "sessions", model: sessions, wait: 10 * minute},
	{Name: "buyers", model: buyers, wait: 5 * minute},
	{Name: "velocity", model: velocity},
	{Name: "hop", model: hop(1)},
	{Name: "hop-day", model: hop(24)},
	{Name: "view", model: view, IsView: true},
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

// WithClosing returns the input with a Watermark at which each order has had its first row. That replaces a drain. It
// is in the middle of a minute, so no row is due at exactly that time.
func (j Job) WithClosing(in Input) Input {
	end := in.timeOf(in.Orders)
	in.Watermark = end - end%minute + minute + j.wait + minute/2
	return in
}

// Limits are the settings of a run. Zero leaves a default.
type Limits struct {
	Batch     int64 // records of a topic in a batch
	MemoryMiB int64
	Interval  time.Duration // between batches
	Slots     int           // of a cluster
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
	if l.Interval > 0 {
		settings = fmt.Appendf(settings, "SET batch.interval = '%dms';\n", l.Interval.Milliseconds())
	}
	if l.Slots > 0 {
		settings = fmt.Appendf(settings, "SET cluster.slots = %d;\n", l.Slots)
	}
	text, err := files.ReadFile("jobs/" + j.Name + ".sql")
	return slices.Concat(settings, text), err
}

// Extent says how far Flink reads its topics. The values are those of its option scan.bounded.mode.
type Extent string

// The extents.
const (
	Backlog Extent = "latest-offset"
	Live    Extent = "unbounded"
)

// FlinkSQL returns the job's statements for Flink, which read the topics with a prefix.
func (j Job) FlinkSQL(broker, prefix, output string, extent Extent) ([]string, error) {
	text, err := files.ReadFile("flink/" + j.Name + ".sql")
	if err != nil {
		return nil, err
	}
	kafka := fmt.Sprintf(`'connector' = 'kafka', 'properties.bootstrap.servers' = '%s',
		'format' = 'json', 'json.timestamp-format.standard' = 'ISO-8601'`, broker)
	values := map[string]string{
		"TOPICS": prefix,
		"SOURCE": kafka + fmt.Sprintf(`, 'properties.max.poll.records' = '5000',
			'scan.startup.mode' = 'earliest-offset', 'scan.bounded.mode' = '%s'`, extent),
		"SINK": kafka + fmt.Sprintf(`, 'topic' = '%[1]s', 'sink.delivery-guarantee' = 'exactly-once',
			'sink.transactional-id-prefix' = '%[1]s', 'properties.transaction.timeout.ms' = '600000',
			'properties.delivery.timeout.ms' = '600000'`, output),
	}
	script := os.Expand(string(text), func(name string) string { return values[name] })
	return strings.Split(strings.TrimSuffix(script, ";\n"), ";\n"), nil
}
