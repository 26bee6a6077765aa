// Package compat holds the tests that compare this source tree with the last release: its Go API, its command line,
// YAML keys, routes and metrics, its plan hashes, and data that it stored. See docs/reference/compatibility.md.
//
// Everything in testdata/release is written by the release. The script regenerate compiles this package, with the build
// tag record, against the released commit. A file that uses anything newer than the release needs the tag !record.
package compat
