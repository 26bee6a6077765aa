//go:build !noiceberg

package main

// scripts/try leaves this out, because the Iceberg library takes minutes to compile.
import (
	_ "github.com/tridentd/tridentd/emitter/icebergsource" // the connector iceberg, as a source
	_ "github.com/tridentd/tridentd/sink/icebergsink"      // and as a sink
)
