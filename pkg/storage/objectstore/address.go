package objectstore

import (
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"strings"
)

// Address says where a store is. It holds no secret.
type Address struct {
	Directory string // if it is set, the other fields are empty

	Bucket, Prefix   string
	Endpoint, Region string // an empty endpoint is Amazon's
	Profile          string // in AWS's file of credentials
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
	for name := range query {
		switch name {
		case "endpoint":
			a.Endpoint = query.Get(name)
		case "region":
			a.Region = query.Get(name)
		case "profile":
			a.Profile = query.Get(name)
		default:
			return Address{}, fmt.Errorf("the address has the parameter %.40q, and takes only endpoint, region and profile", name)
		}
	}
	return a, a.Check()
}

// Check refuses an endpoint that is no server's URL.
func (a Address) Check() error {
	_, _, err := a.host()
	return err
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
		return directory(a.Directory), nil
	}
	return openS3(a, c)
}
