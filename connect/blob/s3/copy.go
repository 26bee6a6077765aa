package s3

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/tridentd/tridentd/connect/blob/internal/store"
)

const (
	copyPartSize = 512 << 20
	maxParts     = 10_000 // of one object in S3
	abortTimeout = 10 * time.Second
)

// Copy copies an object in one request if the server allows that, and otherwise in parts. Amazon's limit is 5 GB.
func (d *driver) Copy(ctx context.Context, to, from string) error {
	_, err := d.client.CopyObject(ctx, &s3.CopyObjectInput{
		Bucket: &d.bucket, Key: escape(to), CopySource: d.copySource(from), ServerSideEncryption: d.sse, SSEKMSKeyId: d.kmsKey,
	})
	var coded interface{ ErrorCode() string }
	if errors.As(err, &coded) && (coded.ErrorCode() == "InvalidRequest" || coded.ErrorCode() == "EntityTooLarge") {
		return d.copyInParts(ctx, to, from, err)
	}
	return err
}

func (d *driver) copySource(key string) *string {
	// Not every server reads "+" in this header as a space.
	return aws.String(strings.ReplaceAll(url.QueryEscape(d.bucket+"/"+*escape(key)), "+", "%20"))
}

// copyInParts copies an object that the server has refused to copy at once. It returns that refusal if the object is
// empty or missing.
func (d *driver) copyInParts(ctx context.Context, to, from string, refusal error) error {
	size, err := d.sizeOf(ctx, from)
	if err != nil {
		return err
	}
	if size == 0 {
		return refusal
	}
	upload, err := d.client.CreateMultipartUpload(ctx, &s3.CreateMultipartUploadInput{
		Bucket: &d.bucket, Key: escape(to), ContentType: aws.String(store.ContentType),
		ServerSideEncryption: d.sse, SSEKMSKeyId: d.kmsKey,
	})
	if err != nil {
		return err
	}
	if err = d.copyParts(ctx, upload.UploadId, to, from, size); err != nil {
		aborting, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
		defer cancel()
		// If this fails too, the parts stay invisible until a lifecycle rule of the bucket removes them.
		_, _ = d.client.AbortMultipartUpload(aborting, &s3.AbortMultipartUploadInput{
			Bucket: &d.bucket, Key: escape(to), UploadId: upload.UploadId,
		})
	}
	return err
}

// sizeOf returns the size of an object, or 0 if it is missing. It lists the object, because the errors of HeadObject
// have no code.
func (d *driver) sizeOf(ctx context.Context, key string) (int64, error) {
	objects, _, err := d.List(ctx, store.Query{Prefix: key})
	for _, o := range objects {
		if o.Key == key {
			return o.Size, nil
		}
	}
	return 0, err
}

// copyParts fills a multipart upload with an object, and completes it.
func (d *driver) copyParts(ctx context.Context, upload *string, to, from string, size int64) error {
	var parts []types.CompletedPart
	partSize := max(d.copyPart, size/maxParts+1)
	for start := int64(0); start < size; start += partSize {
		number := aws.Int32(int32(len(parts) + 1))
		last := min(start+partSize, size) - 1
		part, err := d.client.UploadPartCopy(ctx, &s3.UploadPartCopyInput{
			Bucket: &d.bucket, Key: escape(to), UploadId: upload, PartNumber: number,
			CopySource: d.copySource(from), CopySourceRange: aws.String(fmt.Sprintf("bytes=%d-%d", start, last)),
		})
		if err != nil {
			return err
		}
		if part.CopyPartResult == nil {
			return errors.New("the server has not confirmed the copy of a part")
		}
		parts = append(parts, types.CompletedPart{PartNumber: number, ETag: part.CopyPartResult.ETag})
	}
	_, err := d.client.CompleteMultipartUpload(ctx, &s3.CompleteMultipartUploadInput{
		Bucket: &d.bucket, Key: escape(to), UploadId: upload, MultipartUpload: &types.CompletedMultipartUpload{Parts: parts},
	})
	return err
}
