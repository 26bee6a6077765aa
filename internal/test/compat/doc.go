// Package compat holds the tests that compare this source tree with each release: its examples and manual, its command
// line, YAML keys, routes and metrics, its plan hashes, and data that it stored. See README.md.
//
// Each release has a directory in testdata, named after its commit, whose records the release itself has written. For
// that, the script regenerate compiles this package against the released commit, with the build tag record. A file that
// uses anything newer than the latest release needs the tag !record.
package compat
