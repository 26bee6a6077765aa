// Package deletes tests the correction of single keys from end to end: state delete in all languages, conversions that
// delete rows, and the import of an updater's values.
package deletes
