// Package keys tests that whatever a command prints for a key finds that row when it is given back.
package keys
