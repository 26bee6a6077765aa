// Package hotkey finds a key that has a large fraction of an operator's recent rows. No result depends on it.
//
//	task: Sampler --Samples--> task output --commit--> Tally --> Finding
//
// Tasks sample the rows that they send to an exchange, before they combine them. Each row is sampled independently, so
// no pattern in the input can mislead the estimate. A sample stands for as many rows as there are between two samples on
// average. A [Pace] raises that number with the exchange's recent rows. A slow stream therefore has enough samples, and a
// fast one costs no more than a few of them each second.
//
// Samples travel with the output of their task, so the master of a cluster gets those of all workers, and a batch that
// is retried counts once.
package hotkey

import "time"

// HalfLife is the time after which a row counts half.
const HalfLife = 2 * time.Minute
