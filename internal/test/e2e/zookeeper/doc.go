// Package zookeeper tests pipelines with ZooKeeper from end to end: the lock, the record of commits, outages, and
// imports from Storm. The tests need the build tag realzk.
package zookeeper
