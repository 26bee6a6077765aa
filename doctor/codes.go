package doctor

import "github.com/tridentd/tridentd/batch"

// Codes that only checks report. A fault that also stops a run has the same code as in the run.
// docs/troubleshooting.md lists all codes that a check can report.
const (
	CodeRefused     batch.Code = "refused"          // nothing listens at the address
	CodeUnresolved  batch.Code = "unresolved"       // a host name does not resolve
	CodeNotKafka    batch.Code = "not_kafka"        // something else answers at a broker's address
	CodeTLS         batch.Code = "tls"              // the TLS settings do not match, or a certificate is not trusted
	CodeVersion     batch.Code = "broker_version"   // a broker is too old
	CodeNoLeader    batch.Code = "no_leader"        // a partition has no leader
	CodeReplicas    batch.Code = "under_replicated" // a partition has fewer replicas in sync than it should
	CodeCompacted   batch.Code = "compacted"        // compaction may remove records that a replay needs
	CodeRetention   batch.Code = "retention"        // records may be deleted before they are processed
	CodeClock       batch.Code = "clock"            // two clocks differ
	CodeNoMatch     batch.Code = "no_match"         // a pattern matches nothing
	CodeNotSeen     batch.Code = "not_seen"         // a permission needed for the check is missing
	CodeNotChecked  batch.Code = "not_checked"      // no response before the timeout
	CodeSpace       batch.Code = "disk_space"       // the device is low on space
	CodeMemory      batch.Code = "memory"           // memory is low for what the pipeline may use
	CodeCollation   batch.Code = "collation"        // a database compares texts differently than the pipeline
	CodeNotWritable batch.Code = "not_writable"     // a directory cannot be created or written to
	CodeSlowPlan    batch.Code = "slow_plan"        // a rebuild would give a view a cheaper plan
	CodeWatermark   batch.Code = "watermark"        // a watermark stands still or is far behind
	CodeIdentity    batch.Code = "replica_identity" // a published table can lose its replica identity, or needs no FULL one
)
