package session

import (
	"errors"

	"github.com/spf13/cobra"
	"golang.org/x/text/encoding"

	"geminga/pkg/sys/textfile"
)

// Encoding is the value of the flag --encoding.
type Encoding struct {
	Charset encoding.Encoding // nil: the flag is not given
	name    string
}

// AddFlag gives a command the flag.
func (e *Encoding) AddFlag(cmd *cobra.Command) {
	cmd.Flags().Var(e, "encoding", "the `NAME` of the input's encoding, such as windows-1252; UTF-8, UTF-16 and UTF-32 need none")
	CompleteWith(cmd, "encoding", "windows-1250", "windows-1251", "windows-1252", "iso-8859-1", "shift_jis", "gbk", "utf-8",
		"utf-16le")
}

// Type implements pflag.Value.
func (e *Encoding) Type() string { return "string" }

func (e *Encoding) String() string { return e.name }

// Set implements pflag.Value.
func (e *Encoding) Set(name string) (err error) {
	e.name = name
	e.Charset, err = textfile.Charset(name)
	return err
}

// HintOfEncoding says what to do if the error is about the encoding of the input of a command that has the flag.
func HintOfEncoding(err error) error {
	if !errors.Is(err, textfile.ErrEncoding) {
		return err
	}
	return Fail(Usage, err, "Save it as UTF-8, or name its encoding, as in --encoding windows-1252.")
}
