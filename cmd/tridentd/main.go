// Command tridentd runs pipelines declared in YAML and answers questions about them.
package main

import (
	_ "github.com/tridentd/tridentd/connect/blob/azure" // azblob://
	_ "github.com/tridentd/tridentd/connect/blob/files" // file://
	_ "github.com/tridentd/tridentd/connect/blob/s3"    // s3://
	"github.com/tridentd/tridentd/daemon"
)

func main() { daemon.Main() }
