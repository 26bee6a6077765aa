// Package processtest tests clusters and rollouts of real tridentd processes on real Kafka brokers. It has no code but its tests.
//
// By default the tests inject one fault of each kind, on the shared broker. With TRIDENTD_TEST_FULL=1 they start three
// brokers and run two soak tests, in YAML and in SQL, each of 30 minutes and 200 kills, which the flags -soak and -kills
// shorten. They also check
// the documented ACLs and each kind of target, and roll out this build over the last release, which they build.
// The tests of spilling then have two million rows, and check the memory of each worker.
// The flag -logs names a directory that keeps the workers' logs.
package processtest
