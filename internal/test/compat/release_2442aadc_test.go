package compat

var ninthRelease = &release{
	commit:    "2442aadc",
	semantics: 9,
	pipelines: eighthRelease.pipelines, // their code has not changed
}
