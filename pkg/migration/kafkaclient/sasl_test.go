package kafkaclient

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/url"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// signedBy checks a login as Amazon MSK does, by AWS Signature Version 4.
func signedBy(login []byte, secret string) bool {
	var fields map[string]string
	if json.Unmarshal(login, &fields) != nil {
		return false
	}
	query := url.Values{}
	for _, name := range strings.Fields("Action X-Amz-Algorithm X-Amz-Credential X-Amz-Date X-Amz-Expires " +
		"X-Amz-Security-Token X-Amz-SignedHeaders") {
		query.Set(name, fields[strings.ToLower(name)])
	}
	request := fmt.Appendf(nil, "GET\n/\n%s\nhost:%s\n\nhost\n%x", query.Encode(), fields["host"], sha256.Sum256(nil))
	_, scope, _ := strings.Cut(fields["x-amz-credential"], "/")
	text := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", fields["x-amz-date"], scope, sha256.Sum256(request))
	signature := []byte("AWS4" + secret)
	for _, part := range append(strings.Split(scope, "/"), text) {
		mac := hmac.New(sha256.New, signature)
		mac.Write([]byte(part))
		signature = mac.Sum(nil)
	}
	return fields["x-amz-signature"] == fmt.Sprintf("%x", signature) && strings.Contains(scope, "/eu-west-1/kafka-cluster/")
}

// serveMSK answers one connection. It offers only versions without tagged fields.
func serveMSK(conn net.Conn, secret string) {
	defer conn.Close()
	be := binary.BigEndian
	for loggedIn := false; ; {
		var size uint32
		if binary.Read(conn, be, &size) != nil {
			return
		}
		frame := make([]byte, size)
		if _, err := io.ReadFull(conn, frame); err != nil {
			return
		}
		req := kmsg.RequestForKey(int16(be.Uint16(frame)))
		req.SetVersion(int16(be.Uint16(frame[2:])))
		_ = req.ReadFrom(frame[10+be.Uint16(frame[8:]):]) // only ApiVersions has tagged fields, and its body does not matter
		resp := req.ResponseKind()
		switch resp := resp.(type) {
		case *kmsg.ApiVersionsResponse:
			for key, version := range map[kmsg.Key]int16{kmsg.Metadata: 4, kmsg.SASLHandshake: 1, kmsg.SASLAuthenticate: 1} {
				resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: int16(key), MaxVersion: version})
			}
		case *kmsg.SASLHandshakeResponse:
			if req.(*kmsg.SASLHandshakeRequest).Mechanism != "AWS_MSK_IAM" {
				return
			}
		case *kmsg.SASLAuthenticateResponse:
			loggedIn, resp.SASLAuthBytes = signedBy(req.(*kmsg.SASLAuthenticateRequest).SASLAuthBytes, secret), []byte("{}")
			if !loggedIn {
				resp.ErrorCode = kerr.SaslAuthenticationFailed.Code
			}
		case *kmsg.MetadataResponse:
			if !loggedIn {
				return
			}
			resp.ClusterID = new("msk")
		}
		body := resp.AppendTo(frame[4:8:8])
		_, _ = conn.Write(append(be.AppendUint32(nil, uint32(len(body))), body...))
	}
}

func TestIAMAgainstAMock(t *testing.T) {
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go serveMSK(conn, "right")
		}
	}()
	profiles := "[mover]\naws_access_key_id=ID\naws_secret_access_key=right\naws_session_token=token\n"
	for name, value := range map[string]string{
		"AWS_REGION": "eu-west-1", "AWS_SHARED_CREDENTIALS_FILE": saved(t, []byte(profiles)), "AWS_CONFIG_FILE": saved(t, nil),
		"AWS_PROFILE": "", "AWS_SESSION_TOKEN": "token", "AWS_ACCESS_KEY": "", "AWS_SECRET_KEY": "",
	} {
		t.Setenv(name, value)
	}
	for _, c := range []struct{ id, secret, options, want string }{
		{"ID", "right", "", "msk"},
		{"ID", "wrong", "", "SASL_AUTHENTICATION_FAILED"},
		{"ID", "wrong", `awsProfileName="mover"`, "msk"},
		{"", "", "", "needs AWS_ACCESS_KEY_ID"},
		{"ID", "right", `awsRoleArn="arn:aws:iam::1:role/r"`, "awsRoleArn is not supported"},
	} {
		t.Setenv("AWS_ACCESS_KEY_ID", c.id)
		t.Setenv("AWS_SECRET_ACCESS_KEY", c.secret)
		config, err := configOf("bootstrap.servers="+listener.Addr().String(), "security.protocol=SASL_PLAINTEXT",
			"sasl.mechanism=AWS_MSK_IAM", "sasl.jaas.config=software.amazon.msk.auth.iam.IAMLoginModule required "+c.options+";")
		var id string
		if err == nil {
			client, _ := New("Kafka", config)
			id, err = client.ClusterID(t.Context())
			client.Close()
		}
		if got := fmt.Sprint(id, err); !strings.Contains(got, c.want) {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
