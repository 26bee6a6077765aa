package engine

import _ "github.com/tridentd/tridentd/internal/format/protostore" // lets all operators store Protobuf messages
