package brokerd

import (
	"bufio"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"os"
	"strconv"
	"strings"
	"time"

	"geminga/cmd/internal/daemon"
	"geminga/pkg/security/auth"
	"geminga/pkg/sys/textfile"
)

const tokensUsage = `brokerd tokens COMMAND, with the flags of pulsar tokens; -h prints them

commands:
  create-secret-key  draw a key that signs and verifies tokens
  create-key-pair    draw a private key that signs and a public key that verifies
  create             print a token for a role
  validate           check a token's signature and expiry, and print its claims
  show               print a token's header and claims without checking them`

// tokensTool is one run of brokerd tokens.
type tokensTool struct {
	flags *flag.FlagSet
	args  []string
	in    io.Reader
	out   io.Writer
}

func tokensCommand(_ context.Context, args []string) error {
	return runTokens(args, os.Stdin, os.Stdout)
}

func runTokens(args []string, in io.Reader, out io.Writer) error {
	if len(args) == 0 {
		args = []string{"help"}
	}
	t := &tokensTool{flag.NewFlagSet("brokerd tokens "+args[0], flag.ContinueOnError), args[1:], in, out}
	switch args[0] {
	case "create-secret-key":
		return t.createSecretKey()
	case "create-key-pair":
		return t.createKeyPair()
	case "create":
		return t.create()
	case "validate":
		return t.validate()
	case "show":
		return t.show()
	case "help", "-h", "--help":
		return t.print(tokensUsage)
	}
	return &daemon.ExitError{Code: 2, Err: errors.New("no such command; use " + tokensUsage)}
}

func (t *tokensTool) print(text string) error {
	_, err := fmt.Fprintln(t.out, text)
	return err
}

func (t *tokensTool) alias(short, long string) {
	t.flags.Var(t.flags.Lookup(long).Value, short, "short for --"+long)
}

func (t *tokensTool) text(short, long, def, doc string) *string {
	defer t.alias(short, long)
	return t.flags.String(long, def, doc)
}

// parse takes flags only. It does not quote a stray argument, which may be a key.
func (t *tokensTool) parse(args []string) error {
	if err := t.flags.Parse(args); err != nil || t.flags.NArg() == 0 {
		return err
	}
	return errors.New("an argument belongs to no flag; see " + t.flags.Name() + " -h")
}

// keyFlags adds the flags for a secret key or one half of a pair. The result reads the key once they are parsed.
func (t *tokensTool) keyFlags(half string, readHalf func(string) (auth.Key, error)) func() (auth.Key, error) {
	const notations = ": a path, file:///PATH or data:;base64,BASE64"
	secret, ofPair := t.text("sk", "secret-key", "", "HMAC key"+notations), t.text("pk", half, "", "RSA or EC key"+notations)
	return func() (auth.Key, error) {
		if (*secret == "") == (*ofPair == "") {
			return auth.Key{}, errors.New("give either --secret-key or --" + half)
		}
		name, read := half, readHalf
		if *secret != "" {
			name, read = "secret-key", auth.ReadSecretKey
		}
		key, err := read(cmp.Or(*secret, *ofPair))
		if err != nil {
			err = fmt.Errorf("--%s: %w", name, err)
		}
		return key, err
	}
}

func (t *tokensTool) create() error {
	readKey := t.keyFlags("private-key", auth.ReadPrivateKey)
	algorithm := t.text("a", "signature-algorithm", "", "HS, RS, PS or ES with 256, 384 or 512; by default the key decides")
	subject := t.text("s", "subject", "", "the role")
	audience := t.flags.String("audience", "", "the claim aud, for brokers with tokenAudience")
	claims, headers := auth.Claims{}, map[string]string{}
	t.flags.Func("expiry-time", "time until the token expires, such as 90s, 10m, 3h, 2d, 5w or 1y; by default it never does",
		func(v string) error {
			seconds, err := parseRelativeTime(v)
			claims["exp"] = time.Now().Unix() + seconds
			return err
		})
	t.alias("e", "expiry-time")
	t.flags.Func("headers", "name=value for the token's header; may be repeated", func(v string) error {
		name, value, ok := strings.Cut(v, "=")
		headers[name] = value
		if !ok {
			return errors.New("want name=value")
		}
		return nil
	})
	t.alias("hs", "headers")
	if err := t.parse(t.args); err != nil {
		return err
	}
	claims["sub"] = *subject
	if strings.TrimSpace(*subject) == "" {
		return errors.New("--subject must name the role")
	}
	if *audience != "" {
		claims["aud"] = *audience
	}
	key, err := readKey()
	if err != nil {
		return err
	}
	token, err := key.Sign(*algorithm, claims, headers)
	if err != nil {
		return err
	}
	return t.print(token)
}

func parseRelativeTime(text string) (seconds int64, _ error) {
	const day = 24 * 60 * 60
	suffix := strings.TrimLeft(text, "0123456789")
	unit := map[string]int64{"": 1, "s": 1, "m": 60, "h": 60 * 60, "d": day, "w": 7 * day, "y": 365 * day}[strings.ToLower(suffix)]
	n, err := strconv.ParseInt(strings.TrimSuffix(text, suffix), 10, 32)
	if err != nil || unit == 0 || n == 0 {
		return 0, fmt.Errorf("want a number from 1 to %d, and s, m, h, d, w or y", math.MaxInt32)
	}
	return n * unit, nil
}

// parseWithToken parses the flags, among which the token may stand.
func (t *tokensTool) parseWithToken() (string, error) {
	file := t.text("f", "token-file", "", "read the token from this file, not from an argument or the variable TOKEN")
	stdin := t.flags.Bool("stdin", false, "read the token from standard input")
	t.alias("i", "stdin")
	switch err := t.flags.Parse(t.args); {
	case err != nil:
		return "", err
	case t.flags.NArg() > 0:
		rest := t.flags.Args()
		return rest[0], t.parse(rest[1:])
	case *stdin:
		return readToken(t.in)
	case *file != "":
		f, err := os.Open(*file)
		if err != nil {
			return "", err
		}
		defer f.Close()
		return readToken(f)
	case os.Getenv("TOKEN") != "":
		return os.Getenv("TOKEN"), nil
	}
	return "", errors.New("give the token as an argument, by --stdin or --token-file, or in the variable TOKEN")
}

// readToken reads one line of at most 64 KiB.
func readToken(r io.Reader) (string, error) {
	lines := bufio.NewScanner(r)
	lines.Scan()
	token, _, _ := strings.Cut(string(textfile.Clean(lines.Bytes())), "\n")
	return strings.Trim(token, " \t\x00"), lines.Err() // in big-endian UTF-16 half of the line's end is left
}

func (t *tokensTool) validate() error {
	readKey := t.keyFlags("public-key", auth.ReadPublicKey)
	algorithm := t.text("a", "signature-algorithm", "", "an algorithm that the key must be good for")
	token, err := t.parseWithToken()
	if err != nil {
		return err
	}
	key, err := readKey()
	if err != nil {
		return err
	}
	if err := key.Fits(*algorithm); err != nil {
		return err
	}
	claims, _, err := key.Verify(token, 0)
	if err != nil {
		return err
	}
	return json.NewEncoder(t.out).Encode(claims)
}

func (t *tokensTool) show() error {
	token, err := t.parseWithToken()
	if err != nil {
		return err
	}
	parts := strings.Split(strings.TrimSpace(token), ".")
	if len(parts) != 3 {
		return errors.New("not a JWT: want three parts with dots between them")
	}
	for i, part := range parts[:2] {
		decoded, err := base64.RawURLEncoding.DecodeString(part)
		if err != nil || !json.Valid(decoded) {
			return fmt.Errorf("not a JWT: part %d is not JSON in base64", i+1)
		}
		parts[i] = string(decoded)
	}
	return t.print(parts[0] + "\n---\n" + parts[1])
}
