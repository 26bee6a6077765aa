// Package sqlfunc holds SQL's casts, operators, functions and aggregates, with the results that PostgreSQL gives
// in a [Locale]. It builds scalar expressions and knows nothing of syntax. Package sqltype
// declares the types.
//
// A function is one entry in a file funcs_*.go: its signature and its kernel. [Call] chooses among the entries of a name
// by PostgreSQL's rules. Comparisons, logic and conditionals are the nodes of package scalar.
//
// # Representation
//
// The signatures and these representations are part of stored plans and states.
//
//	boolean                       Bool
//	smallint, integer, bigint     Int
//	real, double precision        Float; a real is rounded to 32 bits after each operation
//	numeric                       Decimal, which has no trailing zeros and may be NaN; see Value for the scale
//	text                          String
//	char(n)                       String, padded with spaces
//	bytea                         Bytes
//	uuid                          String, in lower case with hyphens
//	date, timestamp, timestamptz  Time, in whole microseconds; a date is its midnight; may be infinite
//	time                          String, as PostgreSQL writes it
//	interval                      String; see encodeInterval
//	jsonb                         String, as PostgreSQL writes it; but see document
//	json                          String, as it was given
//	enums                         String, the label
//	opaque types                  String, as it was given
//	arrays                        List, of one dimension
package sqlfunc
