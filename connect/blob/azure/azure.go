// Package azure stores savepoints and the files of sinks in Azure Blob Storage. Importing it registers the URLs
// azblob://container/prefix with package bucket.
//
// The account and the credentials come from the AZURE_STORAGE_* environment variables, or else from the Azure SDK's
// default chain. savepoint/README.md lists the variables and the query parameters.
package azure

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/to"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/bloberror"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blockblob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/connect/blob/internal/store"
)

func init() { bucket.Register("azblob", store.Dialer(dial).Open) }

const (
	blockSize = 8 << 20
	copyPoll  = 500 * time.Millisecond // between two requests for the status of a pending copy
)

// errNoAccount marks a listing that failed because the account's host name does not resolve.
var errNoAccount = errors.New("the storage account does not exist")

// driver implements store.Driver.
type driver struct{ client *container.Client }

func reserved(c rune, _ int) bool { return strings.ContainsRune("\\\"#%?\x7f", c) }

// escape returns the blob's name for a key. A name cannot end with a slash.
func escape(key string) string {
	return store.Escape(key, func(c rune, i int) bool { return reserved(c, i) || c == '/' && i == len(key)-1 })
}

// value returns *p, or the zero value for nil.
func value[T any](p *T) (v T) {
	if p != nil {
		v = *p
	}
	return v
}

func (d driver) List(ctx context.Context, q store.Query) (objects []bucket.Object, prefixes []string, err error) {
	opts := &container.ListBlobsHierarchyOptions{
		Prefix: new(store.Escape(q.Prefix, reserved)), MaxResults: to.Ptr[int32](1000),
	}
	if q.Probe {
		*opts.MaxResults = 1
	}
	for pager := d.client.NewListBlobsHierarchyPager(q.Delimiter, opts); pager.More(); {
		page, err := pager.NextPage(ctx)
		if dns, ok := errors.AsType[*net.DNSError](err); ok && dns.IsNotFound {
			return nil, nil, fmt.Errorf("%w: %w", errNoAccount, err)
		}
		if err != nil || q.Probe {
			return nil, nil, err
		}
		segment := value(page.Segment)
		for _, b := range segment.BlobItems {
			key, p := store.Unescape(value(b.Name)), value(b.Properties)
			objects = append(objects, bucket.Object{
				Key: key, Size: value(p.ContentLength), Written: value(p.LastModified), Version: store.VersionOf(string(value(p.ETag))),
			})
		}
		for _, p := range segment.BlobPrefixes {
			prefixes = append(prefixes, store.Unescape(value(p.Name)))
		}
	}
	return objects, prefixes, nil
}

func (d driver) Open(ctx context.Context, key string) (io.ReadCloser, error) {
	r, err := d.client.NewBlobClient(escape(key)).DownloadStream(ctx, nil)
	if err != nil {
		return nil, err
	}
	return r.Body, nil
}

// OpenRange implements store.RangeDriver.
func (d driver) OpenRange(ctx context.Context, key string, offset, length int64) (io.ReadCloser, bucket.Object, error) {
	options := &blob.DownloadStreamOptions{Range: blob.HTTPRange{Offset: offset, Count: length}}
	r, err := d.client.NewBlobClient(escape(key)).DownloadStream(ctx, options)
	if err != nil {
		return nil, bucket.Object{}, err
	}
	return store.RangeResponse(r.Body, offset, value(r.ContentRange), string(value(r.ETag)))
}

func (d driver) Create(ctx context.Context, key string, r io.Reader) error {
	_, err := d.client.NewBlockBlobClient(escape(key)).UploadStream(ctx, r, &blockblob.UploadStreamOptions{
		BlockSize: blockSize, Concurrency: store.Parallel,
		HTTPHeaders: &blob.HTTPHeaders{BlobContentType: to.Ptr(store.ContentType)},
		AccessConditions: &blob.AccessConditions{
			ModifiedAccessConditions: &blob.ModifiedAccessConditions{IfNoneMatch: to.Ptr(azcore.ETagAny)},
		},
	})
	return err
}

func (d driver) Copy(ctx context.Context, dst, src string) error {
	target := d.client.NewBlobClient(escape(dst))
	started, err := target.StartCopyFromURL(ctx, d.client.NewBlobClient(escape(src)).URL(), nil)
	if err != nil {
		return err
	}
	status := value(started.CopyStatus)
	for status == blob.CopyStatusTypePending {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(copyPoll):
		}
		props, err := target.GetProperties(ctx, nil)
		if err != nil {
			return err
		}
		status = value(props.CopyStatus)
	}
	if status != blob.CopyStatusTypeSuccess {
		return fmt.Errorf("the copy ended with status %q", status)
	}
	return nil
}

func (d driver) Delete(ctx context.Context, key string) error {
	_, err := d.client.NewBlobClient(escape(key)).Delete(ctx, nil)
	return err
}

func (driver) Cause(err error) store.Cause {
	response, answered := errors.AsType[*azcore.ResponseError](err)
	switch {
	case errors.Is(err, errNoToken), bloberror.HasCode(err, bloberror.AuthenticationFailed),
		answered && response.StatusCode == http.StatusUnauthorized:
		return store.Unauthenticated
	case answered && response.StatusCode == http.StatusForbidden:
		return store.Denied
	case bloberror.HasCode(err, bloberror.BlobAlreadyExists, bloberror.ConditionNotMet, bloberror.TargetConditionNotMet,
		bloberror.SourceConditionNotMet):
		return store.Exists
	case answered && response.StatusCode == http.StatusNotFound, errors.Is(err, errNoAccount):
		return store.NotFound
	default:
		return store.Unknown
	}
}
