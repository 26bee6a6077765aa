package s3

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/feature/s3/transfermanager"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/tridentd/tridentd/connect/blob/internal/store"
	"github.com/tridentd/tridentd/internal/client/bucketport"
)

// renewBefore is how long before their expiry credentials are replaced. It covers a slow request and a clock that is off.
const renewBefore = 5 * time.Minute

// params are the query parameters of a URL.
type params struct {
	load              config.LoadOptions
	role              string
	endpoint          string
	hostnameImmutable bool
	pathStyle         bool
	legacyPathStyle   *bool // takes precedence over pathStyle
	disableHTTPS      bool
	accelerate        bool
	retryTokens       int64
	sse               types.ServerSideEncryption
	kmsKey            *string
}

func dial(ctx context.Context, u *url.URL) (store.Driver, error) {
	if u.Host == "" {
		return nil, errors.New("the URL has no bucket name")
	}
	var p params
	q := u.Query()
	for _, name := range slices.Sorted(maps.Keys(q)) {
		switch known, err := p.set(name, q.Get(name)); {
		case !known:
			return nil, fmt.Errorf("unknown query parameter %q", name)
		case err != nil:
			return nil, fmt.Errorf("invalid value for %q: %w", name, err)
		}
	}
	cfg, err := p.config(ctx)
	if err != nil {
		return nil, err
	}
	if issuer := bucketport.From(ctx).Issuer; issuer != nil {
		cfg.Credentials = issued{issuer}
	}
	client := s3.NewFromConfig(cfg, func(o *s3.Options) {
		o.UseAccelerate = p.accelerate
		o.EndpointOptions.DisableHTTPS = p.disableHTTPS
		o.UsePathStyle = p.pathStyle
		o.DisableLogOutputChecksumValidationSkipped = true // it writes to standard error for each object without a checksum
		if p.legacyPathStyle != nil {
			o.UsePathStyle = *p.legacyPathStyle
		}
	})
	uploader := transfermanager.New(client, func(o *transfermanager.Options) {
		o.Concurrency, o.RequestChecksumCalculation = store.Parallel, cfg.RequestChecksumCalculation
	})
	return &driver{client: client, uploader: uploader, bucket: u.Host, sse: p.sse, kmsKey: p.kmsKey, copyPart: copyPartSize}, nil
}

func (p *params) set(name, value string) (known bool, err error) {
	flag := func() (on bool) {
		on, err = strconv.ParseBool(value)
		return on
	}
	// whenRequired parses a checksum mode.
	whenRequired := func() bool {
		if !strings.EqualFold(value, "when_required") && !strings.EqualFold(value, "when_supported") {
			err = fmt.Errorf("%q is neither when_supported nor when_required", value)
		}
		return strings.EqualFold(value, "when_required")
	}
	switch name {
	case "region":
		p.load.Region = value
	case "profile":
		p.load.SharedConfigProfile = value
	case "anonymous":
		if flag() {
			p.load.Credentials = aws.AnonymousCredentials{}
		}
	case "role":
		p.role = value
		if !strings.HasPrefix(value, "arn:") {
			err = fmt.Errorf("%q is not an ARN", value)
		}
	case "endpoint":
		p.endpoint = value
	case "hostname_immutable":
		p.hostnameImmutable = flag()
	case "use_path_style":
		p.pathStyle = flag()
	case "s3ForcePathStyle":
		p.legacyPathStyle = aws.Bool(flag())
	case "disable_https":
		p.disableHTTPS = flag()
	case "accelerate":
		p.accelerate = flag()
	case "dualstack":
		if flag() {
			p.load.UseDualStackEndpoint = aws.DualStackEndpointStateEnabled
		}
	case "fips":
		if flag() {
			p.load.UseFIPSEndpoint = aws.FIPSEndpointStateEnabled
		}
	case "rate_limiter_capacity":
		p.retryTokens, err = strconv.ParseInt(value, 10, 32)
	case "request_checksum_calculation":
		p.load.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenSupported
		if whenRequired() {
			p.load.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
		}
	case "response_checksum_validation":
		p.load.ResponseChecksumValidation = aws.ResponseChecksumValidationWhenSupported
		if whenRequired() {
			p.load.ResponseChecksumValidation = aws.ResponseChecksumValidationWhenRequired
		}
	case "ssetype":
		all := p.sse.Values()
		i := slices.IndexFunc(all, func(t types.ServerSideEncryption) bool { return strings.EqualFold(string(t), value) })
		if i < 0 {
			return true, fmt.Errorf("%q is not one of %v", value, all)
		}
		p.sse = all[i]
	case "kmskeyid":
		p.kmsKey = &value
		if value == "" {
			err = errors.New("it is empty")
		}
	case "awssdk": // selects the SDK's version in older URLs
	default:
		return false, nil
	}
	return true, err
}

// config loads the SDK's configuration. With a role, the parameters other than the endpoint also configure the STS
// client that assumes it.
func (p *params) config(ctx context.Context) (aws.Config, error) {
	load := func(opts config.LoadOptions) (aws.Config, error) {
		return config.LoadDefaultConfig(ctx, func(o *config.LoadOptions) error {
			*o = opts
			return nil
		})
	}
	opts := p.load
	opts.CredentialsCacheOptions = func(o *aws.CredentialsCacheOptions) { o.ExpiryWindow = renewBefore }
	if p.role != "" {
		base, err := load(opts)
		if err != nil {
			return aws.Config{}, err
		}
		if base.Region == "" {
			return aws.Config{}, errors.New("assuming a role requires a region")
		}
		opts.Credentials = stscreds.NewAssumeRoleProvider(sts.NewFromConfig(base), p.role)
	}
	var limiter retry.RateLimiter = ratelimit.None
	if p.retryTokens > 0 {
		limiter = ratelimit.NewTokenRateLimit(uint(p.retryTokens))
	}
	opts.Retryer = func() aws.Retryer {
		return retry.NewStandard(func(o *retry.StandardOptions) { o.RateLimiter = limiter })
	}
	cfg, err := load(opts)
	if p.endpoint != "" {
		//nolint:staticcheck // BaseEndpoint, the replacement, cannot express hostname_immutable
		cfg.EndpointResolverWithOptions = aws.EndpointResolverWithOptionsFunc(
			func(_, region string, _ ...any) (aws.Endpoint, error) {
				return aws.Endpoint{
					PartitionID: "aws", URL: p.endpoint, SigningRegion: region, HostnameImmutable: p.hostnameImmutable,
				}, nil
			})
	}
	return cfg, err
}
