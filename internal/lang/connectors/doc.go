// Package connectors registers the built-in sources, sinks and external states in the tables of package connector.
//
// To add one, write a file with an init function that registers its settings and its constructor, as http.go does. Both
// languages, the reference page and the JSON Schema then have it. A connector sets Traits only if it decides how
// records are decoded or which fields a sink takes. A server that several connectors share also gets an entry under
// `connections` in package decl.
package connectors
