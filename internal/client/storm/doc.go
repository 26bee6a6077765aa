// Package storm parses the offsets and state values that Apache Storm leaves behind. It does not link a ZooKeeper
// client: package migrate/storm adds one and is the public API.
package storm
