package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/bucket"
)

// Cause is the meaning of a client's error.
type Cause int

// The causes. Unknown is retried, and so are Unauthenticated and Denied if the credentials have worked before.
const (
	Unknown         Cause = iota
	NotFound              // the object or the bucket does not exist
	Exists                // a conditional write found an object
	Unauthenticated       // the credentials are missing, wrong or expired
	Denied                // the credentials lack a permission
	Invalid               // the client rejects the request
	Misdirected           // the server rejects the bucket's name, region or endpoint
	Canceled              // the caller's context was canceled
)

const (
	remedyURL     = "fix the bucket URL"
	remedyRights  = "give the process credentials that may list, read, write and delete in the bucket"
	remedyRenewal = "if this persists, check the credentials and their permissions; restart the process to replace fixed ones"
)

func permanent(code batch.Code, err error, remedy string) error {
	return batch.NewError(batch.Permanent, code, "bucket", err, remedy)
}

func transient(err error) error {
	return batch.NewError(batch.Transient, batch.CodeUnavailable, "bucket", err, "")
}

func (b *Bucket) cause(err error) Cause {
	if errors.Is(err, context.Canceled) {
		return Canceled
	}
	if errors.Is(err, errSilent) {
		return Unknown
	}
	return b.driver.Cause(err)
}

func (b *Bucket) describe(op, key string, err error) error {
	return fmt.Errorf("%s %s: %w", op, strings.TrimSuffix(b.name+"/"+key, "/"), err)
}

// missing returns the error for a bucket that does not exist. err may be nil.
func (b *Bucket) missing(err error) error {
	what := fmt.Errorf("there is no bucket %s", b.name)
	if err != nil {
		what = fmt.Errorf("%w: %w", what, err)
	}
	return permanent(batch.CodeConfiguration, what, "create the bucket, or fix its name, region and endpoint in the URL")
}

// failed converts a driver's error to one that bucket.Bucket documents.
func (b *Bucket) failed(op, key string, err error) error {
	what := b.describe(op, key, err)
	switch b.cause(err) {
	case NotFound:
		return fmt.Errorf("%w (%w)", fs.ErrNotExist, what)
	case Exists:
		return fmt.Errorf("%w (%w)", fs.ErrExist, what)
	case Unauthenticated:
		if cache, ok := b.driver.Driver.(CredentialCache); ok {
			cache.ExpireCredentials()
		}
		return b.refused(anyOperation, what)
	case Denied:
		return b.refused(op, what)
	case Invalid:
		return permanent(batch.CodeConfiguration, what, remedyURL)
	case Misdirected:
		return permanent(batch.CodeConfiguration, what, "fix the bucket's name, region and endpoint in its URL")
	case Canceled:
		return what
	default:
		return transient(what)
	}
}

// refused returns the error for credentials that the server has not accepted. It is transient if they have worked for
// op, because credentials get renewed, and permissions are briefly missing while an administrator changes them.
func (b *Bucket) refused(op string, err error) error {
	if _, worked := b.worked.Load(op); worked {
		return batch.NewError(batch.Transient, batch.CodeUnauthorized, "bucket", err, remedyRenewal)
	}
	return permanent(batch.CodeUnauthorized, err, remedyRights)
}

// anyOperation is in Bucket.worked once any operation has succeeded.
const anyOperation = "any"

// succeeded notes that the credentials have worked for op.
func (b *Bucket) succeeded(op string) {
	b.worked.Store(anyOperation, true)
	b.worked.Store(op, true)
}

// failedOn is like failed, for a request that needs the object to exist. It lists the key to find out whether the
// object is missing, because some errors are ambiguous. S3 can answer "access denied" instead of "not found" to a user
// who may list only a part of the bucket, and SeaweedFS reports the missing source of a copy as an invalid argument.
func (b *Bucket) failedOn(ctx context.Context, op, key string, err error) error {
	if cause := b.cause(err); cause != Denied && cause != Misdirected {
		return b.failed(op, key, err)
	}
	objects, _, listErr := b.driver.List(ctx, Query{Prefix: b.root + key})
	switch {
	case listErr != nil && (b.cause(listErr) == Unknown || b.cause(listErr) == Unauthenticated):
		return b.failed(op, key, listErr)
	case listErr == nil && !slices.ContainsFunc(objects, func(o bucket.Object) bool { return o.Key == b.root+key }):
		return b.describe(op, key, fs.ErrNotExist)
	}
	return b.failed(op, key, err)
}

// S3Cause classifies an error of the AWS SDK by its S3 error code, or else by the HTTP status of the response. It uses
// interfaces in place of the SDK's types, so that this package does not link the SDK.
func S3Cause(err error) Cause {
	// The SDK has no type for this error. Its code and status are those of the service that issues credentials.
	if !strings.Contains(err.Error(), "failed to refresh cached credentials") {
		return responseCause(err)
	}
	var response interface{ HTTPStatusCode() int }
	if errors.As(err, &response) && response.HTTPStatusCode() > 0 && responseCause(err) == Unknown {
		return Unknown // that service is overloaded or failing
	}
	return Unauthenticated
}

func responseCause(err error) Cause {
	var coded interface{ ErrorCode() string }
	if errors.As(err, &coded) {
		switch coded.ErrorCode() {
		case "NoSuchBucket", "NoSuchKey", "NotFound", "ObjectNotInActiveTierError":
			return NotFound
		case "PreconditionFailed":
			return Exists
		case "InvalidAccessKeyId", "SignatureDoesNotMatch", "ExpiredToken", "InvalidToken", "TokenRefreshRequired":
			return Unauthenticated
		case "AccessDenied", "Forbidden", "AccountProblem", "AllAccessDisabled":
			return Denied
		case "PermanentRedirect", "AuthorizationHeaderMalformed", "InvalidBucketName", "IllegalLocationConstraintException":
			return Misdirected
		case "NotImplemented":
			return Invalid
		// Another attempt can succeed after these, although their status is 4xx.
		case "RequestTimeout", "RequestTimeoutException", "IncompleteBody", "BadDigest", "ClientDisconnected",
			"NoSuchUpload", "RequestTimeTooSkewed", "RequestExpired", "PriorRequestNotComplete", "IDPCommunicationError",
			"SlowDown", "Throttling", "ThrottlingException", "ThrottledException", "KMS.ThrottlingException",
			"RequestThrottled", "RequestThrottledException", "RequestLimitExceeded", "TooManyRequestsException",
			"BandwidthLimitExceeded", "LimitExceededException", "ProvisionedThroughputExceededException",
			"EC2ThrottledException", "TransactionInProgressException":
			return Unknown
		}
	}
	var response interface{ HTTPStatusCode() int }
	if errors.As(err, &response) {
		switch status := response.HTTPStatusCode(); {
		case coded == nil && (status == http.StatusNotFound || status == http.StatusMovedPermanently):
			return NotFound
		case status == http.StatusUnauthorized:
			return Unauthenticated
		case status == http.StatusForbidden:
			return Denied
		case status == http.StatusRequestTimeout || status == http.StatusConflict || status == http.StatusTooManyRequests:
			return Unknown
		case status >= 300 && status < 500:
			return Misdirected
		}
	}
	return Unknown
}
