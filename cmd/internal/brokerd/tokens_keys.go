package brokerd

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"geminga/pkg/security/auth"
)

func (t *tokensTool) createSecretKey() error {
	algorithm := t.text("a", "signature-algorithm", "HS256", "HS256, HS384 or HS512")
	output := t.text("o", "output", "", "new file for the key; by default it goes to standard output")
	encode := t.flags.Bool("base64", false, "write the key in base64")
	t.alias("b", "base64")
	if err := t.parse(t.args); err != nil {
		return err
	}
	key, err := auth.NewSecretKey(*algorithm)
	if err != nil {
		return err
	}
	if *encode {
		key = base64.StdEncoding.AppendEncode(nil, key)
	}
	if *output != "" {
		return writeKey(*output, key, 0o600)
	}
	_, err = t.out.Write(key)
	return err
}

func (t *tokensTool) createKeyPair() error {
	algorithm := t.text("a", "signature-algorithm", "RS256", "RS, PS or ES with 256, 384 or 512")
	privateFile := t.flags.String("output-private-key", "", "new file for the key that signs")
	publicFile := t.flags.String("output-public-key", "", "new file for the key that brokers get")
	if err := t.parse(t.args); err != nil {
		return err
	}
	if *privateFile == "" || *publicFile == "" {
		return errors.New("give --output-private-key and --output-public-key")
	}
	private, public, err := auth.NewKeyPair(*algorithm)
	if err != nil {
		return err
	}
	if err := writeKey(*privateFile, private, 0o600); err != nil {
		return err
	}
	if err := writeKey(*publicFile, public, 0o644); err != nil {
		return errors.Join(err, os.Remove(*privateFile))
	}
	return nil
}

// writeKey replaces no file: with an old key all its tokens would be lost.
func writeKey(path string, key []byte, mode fs.FileMode) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s exists; remove it first if its tokens are no longer needed", path)
	}
	if err != nil {
		return err
	}
	_, err = f.Write(key)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}
