// Package e2e is the harness of the end-to-end tests, which run tridentd's commands as a user would. The tests that need
// a server are in the packages below this one, by subject. Most others are in package daemon.
//
// A [Job] is a pipeline with a data directory. Its methods run commands in the test's process, wait for a status, and
// check results. They fail the test instead of returning errors, and whatever they start ends with the test:
//
//	b := e2e.FakeBrokers(t)
//	b.Topic("t", 1)
//	b.Produce("t", "a", "b", "a")
//	j := e2e.NewJob(t, b, e2e.CountingTopic(""))
//	j.Run(0)
//	j.Holds("counts", "a,2", "b,1")
//
// The other main types are:
//
//   - [Process] and [Pod], which run a job in another process, so that a test can send it signals. They require [Main].
//   - [Advice], the error message of a failed command, whose remedy a test can follow.
//   - [Brokers], a fake or a real Kafka cluster.
//   - Replicated, a job that reads a PostgreSQL database, and compares its views with that database's answers. It needs
//     the build tag realsql.
//   - [Terminal], which follows a page of the manual.
//
// Keep a helper for a single subject beside its tests.
package e2e
