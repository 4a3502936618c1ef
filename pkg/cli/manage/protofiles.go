package manage

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/session"
	"geminga/pkg/schemas/protofile"
	"geminga/pkg/sys/textfile"
)

// protoFlags say how a .proto file becomes a PROTOBUF_NATIVE schema.
type protoFlags struct {
	message string
	folders []string
}

func (p *protoFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&p.message, "message", "", "the `NAME` of the message in a .proto file; by default the first")
	cmd.Flags().StringArrayVarP(&p.folders, "proto-path", "I", nil,
		"a `FOLDER` with the imports of a .proto file, besides its own; may be repeated")
}

func (p *protoFlags) compile(ctx context.Context, c session.Call, path, text string) (string, error) {
	data, err := protofile.ToNative(protofile.Unnamed, text, p.message, func(name string) (string, error) {
		for _, folder := range append(p.folders, filepath.Dir(path)) {
			file := filepath.Join(folder, name)
			if _, err := os.Stat(file); err == nil && filepath.IsLocal(name) {
				imported, err := c.ReadFile(ctx, file, maxSchemaFile)
				if err == nil {
					imported, err = textfile.ToUTF8(imported, nil)
				}
				return string(textfile.Clean(imported)), err
			}
		}
		return "", errors.New("it is neither beside the file nor in a folder of --proto-path")
	})
	if err != nil {
		return "", session.Invalidf("%s: %v", path, err)
	}
	return string(data), nil
}
