// Package keptoutput tests batches whose retry differs from what their targets have, and the command keep-output.
package keptoutput
