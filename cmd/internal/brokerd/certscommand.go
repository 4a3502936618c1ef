package brokerd

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"geminga/pkg/security/certs"
)

// certsCommand issues certificates for the clients' ports. It keeps the directory's CA, so a second run renews them.
func certsCommand(_ context.Context, args []string) error {
	flags := flag.NewFlagSet("brokerd certs", flag.ContinueOnError)
	dir := flags.String("dir", "certs", "directory of the files; a CA (ca.pem, ca.key) is made if it has none")
	hosts := flags.String("hosts",
		"", "names and IP addresses that clients dial, separated by commas: writes broker.pem and broker.key")
	roles := flags.String("roles", "", "roles of clients, separated by commas: writes ROLE.pem and ROLE.key")
	days := flags.Int("days", 365, "how long the certificates are valid")
	switch err := flags.Parse(args); {
	case err != nil:
		return err
	case flags.NArg() > 0:
		return fmt.Errorf("unexpected argument %q", flags.Arg(0))
	case *days < 1 || *days > 3650:
		return fmt.Errorf("--days: %d is not within 1..3650", *days)
	}
	requests, err := certRequests(*hosts, *roles)
	if err != nil {
		return err
	}
	ca, err := loadOrCreateCA(*dir)
	if err != nil {
		return err
	}
	for _, r := range requests {
		r.ValidFor = time.Duration(*days) * 24 * time.Hour
		files, err := ca.IssueFiles(*dir, r)
		if err != nil {
			return err
		}
		fmt.Println("wrote", files.CertFile, "and", files.KeyFile)
	}
	return nil
}

func certRequests(hosts, roles string) (all []certs.Request, _ error) {
	separator := func(r rune) bool { return r == ',' || r == ' ' }
	if list := strings.FieldsFunc(hosts, separator); len(list) > 0 {
		all = append(all, certs.Request{Name: "broker", Hosts: list})
	}
	for _, role := range strings.FieldsFunc(roles, separator) {
		if slices.Contains([]string{"broker", "ca"}, strings.ToLower(role)) {
			return nil, fmt.Errorf("--roles: %q would overwrite the files of the broker or the CA", role)
		}
		all = append(all, certs.Request{Name: role})
	}
	if len(all) == 0 {
		return nil, errors.New("give --hosts, --roles or both")
	}
	return all, nil
}

func loadOrCreateCA(dir string) (*certs.CA, error) {
	cert, key := filepath.Join(dir, "ca.pem"), filepath.Join(dir, "ca.key")
	for _, path := range []string{cert, key} {
		if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
			return certs.LoadCA(cert, key)
		}
	}
	ca, err := certs.NewCA("Geminga client CA "+time.Now().UTC().Format(time.DateTime), 0)
	if err = errors.Join(err, os.MkdirAll(dir, 0o755)); err != nil {
		return nil, err
	}
	if err := ca.Write(cert, key); err != nil {
		return nil, err
	}
	fmt.Println("wrote", cert, "and", key)
	return ca, nil
}
