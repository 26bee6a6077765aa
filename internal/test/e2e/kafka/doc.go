// Package kafka tests pipelines on Kafka from end to end: positions, consumer groups, transactions, formats and the
// journal. Many scenarios run twice: on fake brokers, and with the build tag realkafka on a real one.
package kafka
