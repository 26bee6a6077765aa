package main

import (
	"testing"

	"github.com/tridentd/tridentd/bucket"
)

// Everything else is in package daemon, which has its own tests.
func TestBucketDriversAreLinked(t *testing.T) {
	for url, linked := range map[string]bool{"s3://b/p": true, "azblob://b/p": true, "file:///p": true, "gs://b/p": false} {
		if err := bucket.Check(url); (err == nil) != linked {
			t.Errorf("%s: %v", url, err)
		}
	}
}
