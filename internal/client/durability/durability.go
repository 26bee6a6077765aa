// Package durability finds the settings with which a Kafka topic can lose records that its brokers have acknowledged.
package durability

import (
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
)

// Check returns the warnings about a topic with the given configuration and replication factor. settings is nil if they
// are unknown.
func Check(subject string, settings map[string]string, replicas int) (warnings []doctor.Finding) {
	warn := func(text, remedy string) {
		warnings = append(warnings, doctor.Finding{
			Level: doctor.Warn, Subject: subject, Code: batch.CodeLogTruncated, Text: text, Remedy: remedy,
		})
	}
	if settings["unclean.leader.election.enable"] == "true" {
		warn("unclean.leader.election.enable is true, so a replica that lacks acknowledged records can become the leader",
			"set the topic's unclean.leader.election.enable to false")
	}
	if replicas > 1 && settings["min.insync.replicas"] == "1" {
		warn("min.insync.replicas is 1, so records can be acknowledged while only one broker has them",
			"give the topic 3 replicas, and set its min.insync.replicas to 2")
	}
	return warnings
}
