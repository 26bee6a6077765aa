package compat

import (
	"testing"

	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/engine/enginetest"
)

// deployedFile is what enginetest.Deployable has recorded for the example payments.
const deployedFile = "deployed.json"

// The second version declares a conversion of the type that the file describes.
func TestDeploymentFilesOfTheReleases(t *testing.T) {
	t.Parallel()
	for _, r := range releases {
		if r.semantics < seventhRelease.semantics { // they had no such file
			continue
		}
		pipelines := r.pipelines(kafka.New("127.0.0.1:1"))
		enginetest.Deployable(t, pipelines["payments"], r.path(deployedFile))
		enginetest.Deployable(t, pipelines["payments-v2"], r.path(deployedFile))
	}
}
