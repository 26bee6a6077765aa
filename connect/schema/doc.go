// Package schema decodes and encodes Avro and Protobuf records, with schemas from files or from a schema registry that
// has Confluent's HTTP API. Go pipelines start with Avro or Protobuf.
//
// A record names its schema in a prefix of its value, or in the header __value_schema_id (__key_schema_id for its key).
// A registry never changes the schema of an ID, so each is fetched once. A record whose ID stays unknown for
// Config.MaxLag is a bad record, an unreachable registry is a transient failure, and refused credentials are a
// permanent one.
package schema
