// Package s3 stores savepoints and the files of sinks in Amazon S3, or on another server with the S3 API. Importing it
// registers the URLs s3://bucket/prefix?region=eu-west-1 with package bucket.
//
// Credentials come from the AWS SDK's default chain: environment, shared files, SSO, web identity, and the role of the
// container or instance. savepoint/README.md lists the query parameters.
package s3

import (
	"context"
	"fmt"
	"io"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/feature/s3/transfermanager"
	transfer "github.com/aws/aws-sdk-go-v2/feature/s3/transfermanager/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/connect/blob/internal/store"
)

func init() { bucket.Register("s3", store.Dialer(dial).Open) }

// driver implements store.Driver.
type driver struct {
	client   *s3.Client
	uploader *transfermanager.Client
	bucket   string
	sse      types.ServerSideEncryption // empty: the bucket's default
	kmsKey   *string                    // nil: the bucket's default
	copyPart int64                      // the least size of the parts in which a large object is copied
}

func escape(key string) *string { return aws.String(store.Escape(key, nil)) }

func (d *driver) List(ctx context.Context, q store.Query) (objects []bucket.Object, prefixes []string, err error) {
	in := &s3.ListObjectsV2Input{Bucket: &d.bucket, MaxKeys: aws.Int32(1000)}
	if q.Probe {
		in.MaxKeys = aws.Int32(1)
	}
	if q.Prefix != "" {
		in.Prefix = escape(q.Prefix)
	}
	if q.Delimiter != "" {
		in.Delimiter = &q.Delimiter
	}
	for {
		page, err := d.client.ListObjectsV2(ctx, in)
		if err != nil {
			return nil, nil, err
		}
		for _, o := range page.Contents {
			objects = append(objects, bucket.Object{
				Key: store.Unescape(aws.ToString(o.Key)), Size: aws.ToInt64(o.Size),
				Written: aws.ToTime(o.LastModified), Version: store.VersionOf(aws.ToString(o.ETag)),
			})
		}
		for _, p := range page.CommonPrefixes {
			prefixes = append(prefixes, store.Unescape(aws.ToString(p.Prefix)))
		}
		in.ContinuationToken = page.NextContinuationToken
		if q.Probe || aws.ToString(in.ContinuationToken) == "" {
			return objects, prefixes, nil
		}
	}
}

func (d *driver) Open(ctx context.Context, key string) (io.ReadCloser, error) {
	out, err := d.client.GetObject(ctx, &s3.GetObjectInput{Bucket: &d.bucket, Key: escape(key)})
	if err != nil {
		return nil, err
	}
	return out.Body, nil
}

// OpenRange implements store.RangeDriver.
func (d *driver) OpenRange(ctx context.Context, key string, offset, length int64) (io.ReadCloser, bucket.Object, error) {
	span := fmt.Sprintf("bytes=%d-%d", offset, offset+length-1)
	out, err := d.client.GetObject(ctx, &s3.GetObjectInput{Bucket: &d.bucket, Key: escape(key), Range: &span})
	if err != nil {
		return nil, bucket.Object{}, err
	}
	return store.RangeResponse(out.Body, offset, aws.ToString(out.ContentRange), aws.ToString(out.ETag))
}

func (d *driver) Create(ctx context.Context, key string, r io.Reader) error {
	_, err := d.uploader.UploadObject(ctx, &transfermanager.UploadObjectInput{
		Bucket: &d.bucket, Key: escape(key), Body: r, ContentType: aws.String(store.ContentType),
		IfNoneMatch: aws.String("*"), ServerSideEncryption: transfer.ServerSideEncryption(d.sse), SSEKMSKeyID: d.kmsKey,
	})
	return err
}

// Delete checks first that the object exists: in a versioned bucket, deleting a missing key adds a delete marker.
func (d *driver) Delete(ctx context.Context, key string) error {
	_, err := d.client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &d.bucket, Key: escape(key)})
	// The response has no error code, so an expired token looks like a wrong request. DeleteObject reports which it is.
	if err != nil && d.Cause(err) != store.Misdirected {
		return err
	}
	_, err = d.client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &d.bucket, Key: escape(key)})
	return err
}

func (*driver) Cause(err error) store.Cause { return store.S3Cause(err) }

// ExpireCredentials implements store.CredentialCache.
func (d *driver) ExpireCredentials() {
	switch source := d.client.Options().Credentials.(type) {
	case *aws.CredentialsCache:
		source.Invalidate()
	case issued:
		source.Expire()
	}
}
