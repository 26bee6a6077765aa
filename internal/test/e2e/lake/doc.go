// Package lake tests the connector iceberg through tridentd's commands, with pyiceberg as the reader. It is the only
// package of end-to-end tests that links the Iceberg library. Its tests need the build tag realiceberg.
package lake
