package objectstore

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
)

// Address says where a store is. It holds no secret.
type Address struct {
	Directory string // if it is set, the other fields are empty

	Bucket, Prefix   string
	Endpoint, Region string // an empty endpoint is Amazon's
	Profile          string // in AWS's file of credentials
	Addressing       string // virtual or path; empty: virtual for Amazon, Google and Alibaba, and path for other servers

	Encryption   string // AES256 or aws:kms; empty: the bucket's default
	KMSKeyID     string // empty: the account's default key
	StorageClass string // of the objects below BulkPrefix; empty: the bucket's default
}

// The values of Address.Encryption, which are those of S3's header.
const (
	sseS3  = "AES256"
	sseKMS = "aws:kms"
)

func (a Address) bucketLookup() minio.BucketLookupType {
	switch a.Addressing {
	case "virtual":
		return minio.BucketLookupDNS
	case "path":
		return minio.BucketLookupPath
	}
	return minio.BucketLookupAuto
}

const addressForms = "s3://bucket/prefix?endpoint=https://host:port&region=name or file:///directory"

// ParseAddress reads the URL of a store. Its errors do not repeat the text, which may have a password.
func ParseAddress(text string) (Address, error) {
	u, err := url.Parse(text)
	switch {
	case err != nil:
		return Address{}, errors.New("the address is no URL such as " + addressForms)
	case u.User != nil:
		return Address{}, errors.New("the address must hold no credentials")
	case u.Scheme == "file" && u.Host == "" && filepath.IsAbs(u.Path) && u.RawQuery == "":
		return Address{Directory: filepath.Clean(u.Path)}, nil
	case u.Scheme != "s3" || u.Host == "":
		return Address{}, errors.New("the address must be " + addressForms)
	}
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return Address{}, errors.New("the parameters of the address cannot be read")
	}
	a := Address{Bucket: u.Host, Prefix: strings.Trim(u.Path, "/")}
	fields := map[string]*string{
		"endpoint": &a.Endpoint, "region": &a.Region, "profile": &a.Profile, "addressing": &a.Addressing,
		"sse": &a.Encryption, "kmsKeyId": &a.KMSKeyID, "storageClass": &a.StorageClass,
	}
	for name := range query {
		field := fields[name]
		if field == nil {
			return Address{}, fmt.Errorf("the address has the parameter %.40q, and takes only %s", name,
				strings.Join(slices.Sorted(maps.Keys(fields)), ", "))
		}
		*field = query.Get(name)
	}
	return a, a.Check()
}

var (
	kmsKeyID     = regexp.MustCompile(`^[!-~]*$`)
	storageClass = regexp.MustCompile(`^[\w.-]*$`)
)

// Check refuses an endpoint that is no server's URL, and parameters that cannot work.
func (a Address) Check() error {
	_, _, err := a.host()
	switch {
	case err != nil:
		return err
	case a.Addressing != "" && a.bucketLookup() == minio.BucketLookupAuto:
		return errors.New("addressing must be virtual or path")
	case a.Addressing == "virtual" && net.ParseIP(a.hostname()) != nil:
		return errors.New("addressing=virtual needs an endpoint with a host name, not an IP address")
	case a.Encryption != "" && a.Encryption != sseS3 && a.Encryption != sseKMS:
		return errors.New("sse must be " + sseS3 + " or " + sseKMS)
	case a.KMSKeyID != "" && a.Encryption != sseKMS:
		return errors.New("kmsKeyId needs sse=" + sseKMS)
	case !kmsKeyID.MatchString(a.KMSKeyID):
		return errors.New("kmsKeyId must be the id, the alias or the ARN of a key")
	case !storageClass.MatchString(a.StorageClass):
		return errors.New("storageClass must be a name such as STANDARD_IA")
	case a.archives():
		return fmt.Errorf("objects of the storage class %.40s must be restored before they can be read; "+
			"choose a class with instant access, such as STANDARD_IA or GLACIER_IR", a.StorageClass)
	}
	return nil
}

// archives reports whether objects of the storage class cannot be read at once. Servers may define classes of their own, so
// unknown ones are left to the server. Google's ARCHIVE, unlike that of others, has instant access.
func (a Address) archives() bool {
	class := strings.ToUpper(a.StorageClass)
	return class == "GLACIER" || strings.Contains(class, "ARCHIVE") && (class != "ARCHIVE" || !a.isGoogle())
}

// SameBucket reports whether two addresses are in one bucket.
func (a Address) SameBucket(b Address) bool {
	hostA, _, _ := a.host()
	hostB, _, _ := b.host()
	return a.Bucket != "" && a.Bucket == b.Bucket && strings.EqualFold(hostA, hostB)
}

// Contains reports whether the objects of b are deleted with the folder of a. It cannot see through links or other host names.
func (a Address) Contains(b Address) bool {
	within := func(folder, path string) bool {
		return strings.HasPrefix(path+"/", strings.TrimSuffix(folder, "/")+"/")
	}
	if a.Directory != "" {
		return b.Directory != "" && within(a.Directory, b.Directory)
	}
	return a.SameBucket(b) && within("/"+a.Prefix, "/"+b.Prefix)
}

func (a Address) isGoogle() bool { return strings.HasSuffix(a.hostname(), ".googleapis.com") }

func (a Address) hostname() string {
	host, _, _ := a.host()
	return strings.ToLower((&url.URL{Host: host}).Hostname())
}

// host returns what to dial. An endpoint without a scheme uses TLS.
func (a Address) host() (host string, secure bool, _ error) {
	if a.Endpoint == "" {
		return "s3.amazonaws.com", true, nil
	}
	text := a.Endpoint
	if !strings.Contains(text, "://") {
		text = "https://" + text
	}
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || u.User != nil || strings.Trim(u.Path, "/") != "" || u.Scheme != "http" && u.Scheme != "https" {
		return "", false, errors.New("the endpoint must be http://host:port or https://host:port")
	}
	return u.Host, u.Scheme == "https", nil
}

// SameEndpoint reports whether a text names the server of this address.
func (a Address) SameEndpoint(endpoint string) bool {
	own, _, _ := a.host()
	other, _, err := Address{Endpoint: endpoint}.host()
	if a.Endpoint == "" {
		return err == nil && strings.HasSuffix(other, ".amazonaws.com")
	}
	return err == nil && strings.EqualFold(own, other)
}

// String returns the store's place for people.
func (a Address) String() string {
	if a.Directory != "" {
		return "file://" + a.Directory
	}
	return strings.TrimSuffix("s3://"+a.Bucket+"/"+a.Prefix, "/")
}

// Open returns the store at an address. It sends no request.
func Open(a Address, c Credentials) (Store, error) {
	if a.Directory != "" {
		return &directory{root: a.Directory}, nil
	}
	return openS3(a, c, nil)
}
