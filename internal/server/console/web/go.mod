// This directory has no Go code. The file keeps go commands out of node_modules.
module github.com/tridentd/tridentd/internal/server/console/web

go 1.26.0
