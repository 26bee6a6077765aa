// Package keys tests from end to end what commands do with single keys:
//
//   - Whatever a command prints for a key finds that row when it is given back.
//   - state delete works in all languages, as do conversions that delete rows and the import of an updater's values.
//     These tests are in the files delete_*.
//   - status names a hot key, for each keyed operator in all languages. These tests are in the files skew_*.
package keys
