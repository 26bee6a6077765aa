// Command tridentd is the daemon of a Trident-style transactional micro-batch engine. It runs pipelines in SQL or YAML,
// serves their results, and verifies them by replay. Package engine is the same engine for programs in Go.
package main

import (
	_ "github.com/tridentd/tridentd/connect/blob/azure" // azblob://
	_ "github.com/tridentd/tridentd/connect/blob/files" // file://
	_ "github.com/tridentd/tridentd/connect/blob/s3"    // s3://
	"github.com/tridentd/tridentd/daemon"
)

func main() { daemon.Main() }
