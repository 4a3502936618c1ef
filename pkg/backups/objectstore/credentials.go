package objectstore

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"
)

// Credentials say how to sign requests to S3. Without a key they come from AWS's variables of the environment, or else from its
// file of credentials.
type Credentials struct {
	KeyID, Secret string
	// FromCloud also lets the client ask for the role of its pod or machine, which may call the cloud's metadata service.
	FromCloud bool
}

// source is a place that may have a key. If it has none and nothing is wrong with it, read returns the zero Value and no error.
type source struct {
	name string
	read func(*credentials.CredContext) (credentials.Value, error)
}

// sources returns the places to look in, in order.
func (c Credentials) sources(profile string) []source {
	if profile != "" {
		return []source{profileSource(profile)}
	}
	key := credentials.Value{AccessKeyID: c.KeyID, SecretAccessKey: c.Secret, SignerType: credentials.SignatureV4}
	all := []source{{
		"s3ManagedLedgerOffloadCredentialId and s3ManagedLedgerOffloadCredentialSecret",
		func(*credentials.CredContext) (credentials.Value, error) { return key, nil },
	}}
	if c.KeyID != "" {
		return all
	}
	all = append(all,
		source{"AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", new(credentials.EnvAWS).RetrieveWithCredContext},
		profileSource(os.Getenv("AWS_PROFILE")))
	if c.FromCloud {
		all = append(all, source{"the role of the pod or the machine", new(credentials.IAM).RetrieveWithCredContext})
	}
	return all
}

// key refuses half a key, with which the library would send unsigned requests.
func (s source) key(cc *credentials.CredContext) (credentials.Value, error) {
	key, err := s.read(cc)
	switch {
	case err != nil:
	case key.AccessKeyID != "" && key.SecretAccessKey == "":
		err = errors.New("the access key has no secret")
	case key.AccessKeyID == "" && key.SecretAccessKey != "":
		err = errors.New("the secret has no access key")
	default:
		return key, nil
	}
	return credentials.Value{}, fmt.Errorf("%s: %w", s.name, err)
}

// profileSource reads a profile of AWS's files. If none is named, it reads the default one, which need not exist.
func profileSource(named string) source {
	profile, files := cmp.Or(named, "default"), awsFiles()
	read := func(cc *credentials.CredContext) (credentials.Value, error) {
		has, err := profileKeys(files, profile)
		switch {
		case err != nil:
			return credentials.Value{}, err
		case has == nil && named == "":
			return credentials.Value{}, nil
		case has == nil:
			return credentials.Value{}, errors.New("there is no such profile")
		}
		key, err := (&credentials.FileAWSCredentials{Profile: profile}).RetrieveWithCredContext(cc)
		var exit *exec.ExitError
		switch {
		case errors.As(err, &exit):
			err = fmt.Errorf("its credential_process has failed: %w", err)
		case err != nil || key.AccessKeyID != "":
		case has["aws_access_key_id"] || has["aws_secret_access_key"]:
			err = errors.New("aws_access_key_id and aws_secret_access_key must both be set, in the same file")
		case has["credential_process"]:
			err = errors.New("its credential_process has returned no key")
		case has["role_arn"]:
			err = errors.New("assuming a role with role_arn is not supported")
		}
		return key, err
	}
	where := cmp.Or(strings.Join(files, " or "), "AWS's files, which cannot be found without HOME")
	return source{fmt.Sprintf("the profile %.100q in %s", profile, where), read}
}

// awsFiles returns the paths that the library reads.
func awsFiles() (paths []string) {
	home, _ := os.UserHomeDir() // a service may have none
	for _, file := range [][2]string{{"AWS_SHARED_CREDENTIALS_FILE", "credentials"}, {"AWS_CONFIG_FILE", "config"}} {
		if path := os.Getenv(file[0]); path != "" {
			paths = append(paths, path)
		} else if home != "" {
			paths = append(paths, filepath.Join(home, ".aws", file[1]))
		}
	}
	return paths
}

// profileKeys returns the names that a profile sets, or nil if no file has the profile. The library's own errors would not tell a
// missing profile from a broken file, and would quote lines, which may hold a secret.
func profileKeys(files []string, profile string) (has map[string]bool, _ error) {
	for _, path := range files {
		text, err := os.ReadFile(path)
		switch {
		case errors.Is(err, fs.ErrNotExist), err != nil && inClosedHome(path):
			continue
		case err != nil:
			return nil, err
		}
		file, err := ini.Load(text)
		if err != nil {
			return nil, fmt.Errorf("%s has a line that is neither [profile] nor name=value", path)
		}
		for _, section := range file.Sections() {
			if strings.TrimPrefix(section.Name(), "profile ") != profile {
				continue
			}
			if has == nil {
				has = map[string]bool{}
			}
			for _, key := range section.Keys() {
				has[key.Name()] = has[key.Name()] || key.Value() != ""
			}
		}
	}
	return has, nil
}

// inClosedHome reports whether a file would be in a home directory that the process cannot enter, as is usual for a service.
// Nothing says that such a file exists.
func inClosedHome(path string) bool {
	home, _ := os.UserHomeDir()
	folder := filepath.Join(home, ".aws")
	_, err := os.Lstat(folder)
	return err != nil && filepath.Dir(path) == folder
}
