package kafkaclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/aws"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"geminga/pkg/sys/textfile"
)

func (p Properties) sasl() (m sasl.Mechanism, _ error) {
	user, password := p.user()
	salted := scram.Auth{User: user, Pass: password, IsToken: strings.EqualFold(p.jaas()["tokenauth"], "true")}
	switch name := strings.ToUpper(cmp.Or(p["sasl.mechanism"], p["sasl.mechanisms"], "GSSAPI")); name {
	case "PLAIN":
		m = plain.Auth{User: user, Pass: password}.AsMechanism()
	case "SCRAM-SHA-256":
		m = salted.AsSha256Mechanism()
	case "SCRAM-SHA-512":
		m = salted.AsSha512Mechanism()
	case "OAUTHBEARER":
		return p.bearer()
	case "AWS_MSK_IAM":
		return p.mskIAM()
	default:
		return nil, fmt.Errorf("sasl.mechanism is %.40s: use a listener with PLAIN, SCRAM, OAUTHBEARER, AWS_MSK_IAM or client "+
			"certificates", name)
	}
	if user == "" || password == "" {
		return nil, errors.New(`sasl.jaas.config must have username="…" and password="…"`)
	}
	return m, nil
}

func (p Properties) user() (name, password string) {
	options := p.jaas()
	return cmp.Or(options["username"], p["sasl.username"]), cmp.Or(options["password"], p["sasl.password"])
}

// jaas returns the options of the login module.
func (p Properties) jaas() map[string]string {
	option := regexp.MustCompile(`([\w.]+)\s*=\s*(?:"((?:\\.|[^"\\])*)"|'((?:\\.|[^'\\])*)'|([^\s;]+))`)
	escape, options := regexp.MustCompile(`\\(.)`), map[string]string{}
	for _, m := range option.FindAllStringSubmatch(p["sasl.jaas.config"], -1) {
		options[m[1]] = escape.ReplaceAllString(m[2]+m[3]+m[4], "$1")
	}
	return options
}

// bearer reads the token at each login, so that it can be renewed while a copy runs.
func (p Properties) bearer() (sasl.Mechanism, error) {
	path, ok := strings.CutPrefix(p["sasl.oauthbearer.token.endpoint.url"], "file:")
	if !ok {
		return nil, errors.New("OAUTHBEARER needs the token in a file: set sasl.oauthbearer.token.endpoint.url=file:/path/to/token")
	}
	extensions := map[string]string{}
	for name, value := range p.jaas() {
		if name, ok := strings.CutPrefix(name, "extension_"); ok {
			extensions[name] = value
		}
	}
	return oauth.Oauth(func(context.Context) (oauth.Auth, error) {
		token, err := os.ReadFile(strings.TrimPrefix(path, "//"))
		return oauth.Auth{Token: strings.TrimSpace(string(textfile.Clean(token))), Extensions: extensions}, err
	}), nil
}

// mskIAM takes AWS credentials from the environment or from a profile. It reads a profile again at each login, so that temporary
// credentials can be renewed while a copy runs.
func (p Properties) mskIAM() (sasl.Mechanism, error) {
	options := p.jaas()
	if options["awsRoleArn"] != "" {
		return nil, errors.New("awsRoleArn is not supported: name a profile with the role's credentials in awsProfileName")
	}
	profile := options["awsProfileName"]
	login := func(context.Context) (aws.Auth, error) {
		v, err := credentials.NewEnvAWS().GetWithContext(nil)
		if profile != "" || v.AccessKeyID == "" {
			v, err = credentials.NewFileAWSCredentials("", profile).GetWithContext(nil)
		}
		if err == nil && (v.AccessKeyID == "" || v.SecretAccessKey == "") {
			err = errors.New("no key was found")
		}
		if err != nil {
			return aws.Auth{}, fmt.Errorf("AWS_MSK_IAM needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or an AWS profile: %w", err)
		}
		return aws.Auth{AccessKey: v.AccessKeyID, SecretKey: v.SecretAccessKey, SessionToken: v.SessionToken, UserAgent: clientID}, nil
	}
	_, err := login(context.Background())
	return aws.ManagedStreamingIAM(login), err
}
