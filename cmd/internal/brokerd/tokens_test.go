package brokerd

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"
)

func TestTokensCommand(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("TOKEN", "")
	run := func(line, input string) string {
		var out strings.Builder
		if err := runTokens(strings.Fields(line), strings.NewReader(input), &out); err != nil {
			return "error: " + err.Error()
		}
		return out.String()
	}
	for algorithm, c := range map[string][3]string{
		"HS512": {"create-secret-key -a HS512 -o secret", "-sk secret", "--secret-key file:secret"},
		"PS256": {"create-key-pair --output-private-key rsa --output-public-key rsa.pub", "-pk rsa -a PS256", "-pk rsa.pub"},
		"ES512": {
			"create-key-pair -a ES512 --output-private-key ec --output-public-key ec.pub", "--private-key ec",
			"--public-key ec.pub -a ES512",
		},
	} {
		token := run(c[0], "") + run("create -s alice -e 2d -hs kid=7 --audience us "+c[1], "")
		var claims struct {
			Sub, Aud string
			Exp      int64
		}
		got := run("validate "+token+c[2], "")
		json.Unmarshal([]byte(got), &claims)
		if claims.Sub != "alice" || claims.Aud != "us" || time.Until(time.Unix(claims.Exp, 0)).Round(time.Hour) != 48*time.Hour {
			t.Errorf("%s: %s", token, got)
		}
		if shown := run("show -i", token); shown != `{"alg":"`+algorithm+`","kid":"7"}`+"\n---\n"+got {
			t.Error(shown)
		}
	}
	os.WriteFile("token", []byte(run("create -s alice -sk data:;base64,"+run("create-secret-key -b", ""), "")), 0o600)
	for line, want := range map[string]string{
		"validate -f token -sk secret":   "signature is wrong",
		"validate -f token -pk rsa.pub":  "algorithm does not fit",
		"validate -sk secret":            "give the token",
		"create -sk secret":              "--subject",
		"create -s a -sk secret -pk rsa": "either",
		"create -s a -pk rsa.pub":        "not an unencrypted private key",
		"create -s a -sk secret -a none": `not for "none"`,
		"create -s a -sk secret -e 1x":   "want a number",
		"create-secret-key -o secret":    "secret exists",
		"show a.b":                       "not a JWT",
	} {
		if got := run(line, ""); !strings.HasPrefix(got, "error: ") || !strings.Contains(got, want) {
			t.Errorf("%s: %s", line, got)
		}
	}
	for _, name := range []string{"secret", "rsa"} {
		if info, err := os.Stat(name); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s: %v, %v", name, info, err)
		}
	}
}
