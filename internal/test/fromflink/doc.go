// Package fromflink runs the code of the guide "Coming from Flink and Kafka Streams". It has no code but its tests.
package fromflink
