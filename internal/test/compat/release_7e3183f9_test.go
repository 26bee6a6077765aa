package compat

import "github.com/tridentd/tridentd/internal/test/compat/testdata/7e3183f9/programs/ownsource"

var fifthRelease = &release{
	commit:    "7e3183f9",
	semantics: 5,
	pipelines: fourthRelease.pipelines, // their code has not changed
	programs:  map[string]func(){"ownsource": ownsource.Main},
}
