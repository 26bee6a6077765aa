package s3

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/tridentd/tridentd/internal/client/bucketport"
)

// issued passes the credentials of an issuer to the SDK.
type issued struct{ bucketport.Issuer }

// Retrieve implements aws.CredentialsProvider.
func (i issued) Retrieve(ctx context.Context) (aws.Credentials, error) {
	c, err := i.Credentials(ctx)
	return aws.Credentials{AccessKeyID: c.AccessKey, SecretAccessKey: c.SecretKey, SessionToken: c.SessionToken}, err
}
