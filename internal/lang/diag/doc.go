// Package diag reads the text of a pipeline file and collects its problems, each with a line and a column.
//
// A Reporter takes all mistakes of one file, so that the user sees them at once. The Dialect of the file's language
// keeps secrets out of the lines that problems quote.
package diag
