// Package unlinked tests what the connector iceberg does in a program without the Iceberg library.
package unlinked
