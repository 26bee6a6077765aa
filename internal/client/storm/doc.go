// Package storm reads the progress of a Storm topology: from the nodes that its Kafka spouts write to ZooKeeper, from
// their consumer group commits, and from the values in Trident's map states.
//
// The results are exact. Each position is the offset at which the topology itself would resume according to Storm's
// source code, or else an error names the node. The package guesses nothing and writes nothing. The topology must be
// stopped: either killed, or deactivated with no batch in flight.
//
// Four writers are supported:
//
//   - storm-kafka's KafkaSpout (Storm 0.9 to 1.2), in ZooKeeper: ReadSpout;
//   - storm-kafka's Trident spouts, OpaqueTridentKafkaSpout and TransactionalTridentKafkaSpout, in ZooKeeper:
//     ReadTrident;
//   - storm-kafka-client's Trident spouts, KafkaTridentSpoutOpaque and KafkaTridentSpoutTransactional (Storm 1.1 on),
//     in ZooKeeper: ReadTrident, which distinguishes the two libraries by their nodes;
//   - storm-kafka-client's KafkaSpout, in a consumer group: Committed.
//
// ReadFile reads positions that were stored anywhere else.
//
// The command `tridentd offsets import` uses this package. Package stormzk connects it to ZooKeeper.
package storm
