// Package deployments tests successive versions of a service in Go through the public API: versions of steps, Protobuf
// values and fields that are not stored. Each real start is also the oracle for enginetest.Deployable.
package deployments
