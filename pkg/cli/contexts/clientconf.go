package contexts

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/magiconair/properties"
)

const pluginPackage = "org.apache.pulsar.client.impl.auth."

// ReadClientConf reads a client.conf of Pulsar's tools. Settings that have no meaning here are ignored.
func ReadClientConf(path string) (Context, error) {
	text, err := readFile(path)
	if err != nil {
		return Context{}, err
	}
	c, err := parseClientConf(text)
	if err != nil {
		return Context{}, fmt.Errorf("%s: %w", path, err)
	}
	return c, nil
}

// ReadProperties reads any file of Java's properties. The names are in lower case.
func ReadProperties(path string) (map[string]string, error) {
	text, err := readFile(path)
	if err != nil {
		return nil, err
	}
	return parseSettings(text)
}

// settings are those of a file by their names in lower case.
type settings map[string]string

func (s settings) text(name string) string { return s[strings.ToLower(name)] }

func (s settings) flag(name string, otherwise bool) (bool, error) {
	switch strings.ToLower(s.text(name)) {
	case "":
		return otherwise, nil
	case "true":
		return true, nil
	case "false":
		return false, nil
	}
	return false, fmt.Errorf("%s must be true or false, with no comment after it", name)
}

func parseSettings(text []byte) (settings, error) {
	if bytes.Contains(text, []byte{0}) {
		return nil, errors.New("the file contains a NUL byte, so it is not text or mixes encodings; save it as UTF-8")
	}
	loader := properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}
	if !utf8.Valid(text) {
		loader.Encoding = properties.ISO_8859_1
	}
	p, err := loader.LoadBytes(text)
	if err != nil {
		return nil, fmt.Errorf(`%w; a backslash is written \\`, err)
	}
	s := settings{}
	for _, key := range p.Keys() {
		value, _ := p.Get(key)
		value = strings.TrimSpace(value)
		if n := len(value); n > 1 && value[0] == value[n-1] && strings.ContainsAny(value[:1], `"'`) {
			value = value[1 : n-1]
		}
		s[strings.ToLower(strings.TrimFunc(key, unicode.IsSpace))] = value
	}
	return s, nil
}

func parseClientConf(text []byte) (c Context, _ error) {
	s, err := parseSettings(text)
	if err != nil {
		return c, err
	}
	c = Context{
		URL: cmp.Or(s.text("webServiceUrl"), s.text("serviceUrl")), ServiceURL: s.text("brokerServiceUrl"),
		Namespace: s.text("namespace"),
		CAFile:    s.text("tlsTrustCertsFilePath"), CertFile: s.text("tlsCertificateFilePath"), KeyFile: s.text("tlsKeyFilePath"),
	}
	checkName, nameErr := s.flag("tlsEnableHostnameVerification", true)
	insecure, insecureErr := s.flag("tlsAllowInsecureConnection", false)
	keyStore, storeErr := s.flag("useKeyStoreTls", false)
	c.AnyHostName, c.Insecure = !checkName, insecure
	switch {
	case c.URL == "":
		return c, errors.New("it sets no webServiceUrl, such as webServiceUrl=" + DefaultURL)
	case keyStore:
		return c, errors.New("useKeyStoreTls: Java key stores are not supported; export them as PEM, and set tlsTrustCertsFilePath")
	}
	if err := cmp.Or(nameErr, insecureErr, storeErr, c.readPlugin(s.text("authPlugin"), s.text("authParams"))); err != nil {
		return c, err
	}
	return c, c.Check()
}

func (c *Context) readPlugin(plugin, params string) error {
	switch name := plugin[strings.LastIndex(plugin, ".")+1:]; name {
	case "", "AuthenticationDisabled":
		if name == "" && params != "" {
			return errors.New("authParams has no effect without authPlugin, such as authPlugin=" + pluginPackage + "AuthenticationToken")
		}
	case "AuthenticationToken":
		return c.readToken(params)
	case "AuthenticationBasic":
		p := parseParams(params)
		c.Credentials = Password(p["userId"], p["password"])
		if p["userId"] == "" {
			return errors.New(`authParams must be {"userId":"NAME","password":"SECRET"}`)
		}
	case "AuthenticationTls":
		p := parseParams(params)
		c.CertFile, c.KeyFile = cmp.Or(p["tlsCertFile"], c.CertFile), cmp.Or(p["tlsKeyFile"], c.KeyFile)
		if c.CertFile == "" {
			return errors.New("authParams must be tlsCertFile:PATH,tlsKeyFile:PATH")
		}
	default:
		return fmt.Errorf("authPlugin %.60q is not supported, but AuthenticationToken, AuthenticationTls and AuthenticationBasic are; "+
			"for OAuth 2, keep a token in a file, and set authParams=file://PATH", name)
	}
	return nil
}

func (c *Context) readToken(params string) error {
	if strings.HasPrefix(params, "{") {
		params = parseParams(params)["token"]
	}
	if path, ok := strings.CutPrefix(params, "file:"); ok {
		path = strings.TrimPrefix(path, "//")
		if decoded, err := url.PathUnescape(path); err == nil {
			path = decoded
		}
		c.Credentials = TokenFile(path)
	} else {
		c.Credentials = Token(strings.TrimPrefix(params, "token:"))
	}
	if !c.Credentials.IsSet() {
		return errors.New("authParams must be token:TOKEN or file://PATH")
	}
	return nil
}

// parseParams reads both of Pulsar's forms: a JSON object, and name:value,name:value.
func parseParams(text string) map[string]string {
	params := map[string]string{}
	if json.Unmarshal([]byte(text), &params) != nil {
		for pair := range strings.SplitSeq(text, ",") {
			name, value, _ := strings.Cut(pair, ":")
			params[strings.TrimSpace(name)] = strings.TrimSpace(value)
		}
	}
	return params
}

// clientConf is the inverse of parseClientConf.
func (c Context) clientConf() []byte {
	var plugin, params string
	switch k := c.Credentials; {
	case k.tokenFile != "":
		plugin, params = pluginPackage+"AuthenticationToken", "file://"+(&url.URL{Path: k.tokenFile}).EscapedPath()
	case k.token != "":
		plugin, params = pluginPackage+"AuthenticationToken", "token:"+k.token
	case k.user != "":
		object, _ := json.Marshal(map[string]string{"userId": k.user, "password": k.password})
		plugin, params = pluginPackage+"AuthenticationBasic", string(object)
	case c.CertFile != "":
		object, _ := json.Marshal(map[string]string{"tlsCertFile": c.CertFile, "tlsKeyFile": c.KeyFile})
		plugin, params = pluginPackage+"AuthenticationTls", string(object)
	}
	var b bytes.Buffer
	escape := strings.NewReplacer(`\`, `\\`, "\n", `\n`, "\r", `\r`)
	for _, setting := range [][2]string{
		{"webServiceUrl", c.URL}, {"brokerServiceUrl", c.ServiceURL}, {"namespace", c.Namespace}, {"authPlugin", plugin},
		{"authParams", params},
		{"tlsTrustCertsFilePath", c.CAFile}, {"tlsCertificateFilePath", c.CertFile}, {"tlsKeyFilePath", c.KeyFile},
		{"tlsEnableHostnameVerification", fmt.Sprint(!c.AnyHostName)}, {"tlsAllowInsecureConnection", fmt.Sprint(c.Insecure)},
	} {
		if setting[1] != "" {
			fmt.Fprintf(&b, "%s=%s\n", setting[0], escape.Replace(setting[1]))
		}
	}
	return b.Bytes()
}
