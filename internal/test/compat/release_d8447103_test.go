package compat

var fourthRelease = &release{
	commit:    "d8447103",
	semantics: 4,
	pipelines: thirdRelease.pipelines, // their code has not changed
}
