// Package platform provides the file operations, error numbers and memory queries that differ between operating
// systems. Linux, macOS and Windows have all of them except where a function says otherwise. Other Unix systems report
// sizes as unknown.
package platform
