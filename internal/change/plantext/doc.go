// Package plantext encodes and decodes the parts of a pipeline's description that are read back.
//
// For these parts, the text is all that a stored definition or a user's connector provides. Each is therefore a stored
// format, and must not change: the ledger has a hash of it, and stores compare it with that of earlier releases. Other
// packages use the types of this one, and never search the text themselves.
//
// In the grammars, capitals stand for values, and braces enclose an optional part. Column names are not quoted and may
// contain any separator, so a decoder takes the names that the table is known to have.
package plantext
