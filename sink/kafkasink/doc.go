// Package kafkasink sends a pipeline's output to Kafka topics, each batch in one transaction.
//
// The transaction also commits the sink's progress, as an offset in a dedicated consumer group. The offset is the txid,
// and its metadata holds the epoch and digest. Consumers with isolation.level=read_committed therefore see each batch's
// complete output exactly once. After a crash, a lost connection or a broker restart, the batch is resent if its
// transaction was aborted, and skipped if it was committed.
//
// A claim first requests the producer ID, which fences the previous producer and resolves its transaction. It then
// reads the progress and writes the new epoch into it. The brokers reject the transaction of a former leader that
// resumes. If that process requests the producer ID again, it finds the higher epoch and stops permanently.
//
// A broker refuses a whole record batch without naming the record. The sink then finds it by sending parts of the batch
// in transactions that it aborts.
//
// The group also holds the end of the output in each partition, by which the sink notices that a leader election has
// removed records. It has the topic's ID and number of partitions too, in case the topic is recreated or grows.
// The pipeline's store keeps those of the other topics.
//
// NewPlain uses no transactions and no group, and delivers at least once.
package kafkasink
