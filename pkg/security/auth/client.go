package auth

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"geminga/pkg/sys/textfile"
)

// Client is the credentials that a broker shows to other brokers. The zero value has none.
type Client struct {
	CertFile, KeyFile string // of AuthenticationTls, for whoever makes the connections

	method string
	header func(context.Context) (string, error) // the value of Authorization; nil: none
	forget func()                                // drops a header that was refused; may be nil
}

// NewClient reads brokerClientAuthenticationPlugin and brokerClientAuthenticationParameters.
func NewClient(plugin, parameters string) (c Client, err error) {
	switch strings.TrimPrefix(plugin, "org.apache.pulsar.client.impl.auth.") {
	case "", "AuthenticationDisabled":
	case "AuthenticationToken":
		c, err = tokenClient(parameters)
	case "AuthenticationBasic":
		c, err = basicClient(parameters)
	case "AuthenticationTls":
		c, err = tlsClient(parameters)
	case "AuthenticationOAuth2", "oauth2.AuthenticationOAuth2":
		c, err = oauth2Client(parameters)
	default:
		return c, fmt.Errorf("brokerClientAuthenticationPlugin: %q is none of AuthenticationToken, AuthenticationTls, "+
			"AuthenticationBasic, AuthenticationOAuth2", plugin)
	}
	if err != nil {
		return Client{}, fmt.Errorf("brokerClientAuthenticationParameters: %w", err)
	}
	return c, nil
}

// Method returns "" when there are no credentials.
func (c Client) Method() string { return c.method }

// Credentials returns what CONNECT shows in Pulsar's binary protocol: a token, or user:password.
func (c Client) Credentials(ctx context.Context) (method, data string, err error) {
	if c.header == nil {
		return c.method, "", nil
	}
	header, err := c.header(ctx)
	if err != nil {
		return "", "", err
	}
	_, data, _ = strings.Cut(header, " ")
	if c.method == MethodBasic {
		plain, err := base64.StdEncoding.DecodeString(data)
		return c.method, string(plain), err
	}
	return c.method, data, nil
}

// parseParameters reads a JSON object or name:value,name:value.
func parseParameters(text string, required ...string) (map[string]string, error) {
	values := map[string]string{}
	if strings.HasPrefix(strings.TrimSpace(text), "{") {
		var object map[string]any
		if json.Unmarshal([]byte(text), &object) != nil {
			return nil, errors.New("not valid JSON")
		}
		for name, value := range object {
			values[name], _ = value.(string)
		}
	} else {
		for pair := range strings.SplitSeq(text, ",") {
			name, value, _ := strings.Cut(pair, ":")
			values[strings.TrimSpace(name)] = value
		}
	}
	for _, name := range required {
		if values[name] == "" {
			return nil, fmt.Errorf("%s is missing", name)
		}
	}
	return values, nil
}

// tokenClient reads a file for each request, so that the token can be replaced.
func tokenClient(parameters string) (Client, error) {
	if strings.HasPrefix(parameters, "{") {
		values, err := parseParameters(parameters, "token")
		if err != nil {
			return Client{}, err
		}
		parameters = values["token"]
	}
	c := Client{method: MethodToken, header: func(context.Context) (string, error) {
		if strings.HasPrefix(parameters, "file:") {
			return bearerFromFile(filePath(parameters))
		}
		return bearer(strings.TrimPrefix(parameters, "token:"))
	}}
	_, err := c.header(context.Background())
	return c, err
}

func bearerFromFile(path string) (string, error) {
	token, err := readFile(path)
	if err != nil {
		return "", err
	}
	return bearer(string(textfile.Clean(token)))
}

func bearer(token string) (string, error) {
	if token = strings.TrimSpace(token); token == "" {
		return "", errNoToken
	}
	return "Bearer " + token, nil
}

func basicClient(parameters string) (Client, error) {
	values, err := parseParameters(parameters, "userId", "password")
	header := "Basic " + base64.StdEncoding.EncodeToString([]byte(values["userId"]+":"+values["password"]))
	return Client{method: MethodBasic, header: func(context.Context) (string, error) { return header, nil }}, err
}

func tlsClient(parameters string) (Client, error) {
	values, err := parseParameters(parameters, "tlsCertFile", "tlsKeyFile")
	return Client{method: MethodTLS, CertFile: values["tlsCertFile"], KeyFile: values["tlsKeyFile"]}, err
}
