// Package partial tests fills from topics that have expired, been compacted or been recreated. It has only tests.
package partial
