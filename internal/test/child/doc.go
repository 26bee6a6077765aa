// Package child runs a pipeline in a process that a test can kill. It needs Linux.
package child
