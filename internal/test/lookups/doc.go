// Package lookups tests how as-of lookups depend on watermarks, in SQL, YAML and Go. It has only tests.
package lookups
