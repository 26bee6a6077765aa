// Package sinks tests sinks that share a destination, whose topic changes, or whose service refuses requests.
package sinks
