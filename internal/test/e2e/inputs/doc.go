// Package inputs tests the sources that read from buckets or take posts, through the daemon and the Go API.
package inputs
