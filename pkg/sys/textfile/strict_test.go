package textfile

import (
	"errors"
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
)

func TestToUTF8ReadsEveryFormOfUnicode(t *testing.T) {
	forms := []encoding.Encoding{
		unicode.UTF8, unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM), unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM),
		utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM), utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM),
	}
	for _, want := range []string{"7", "ok", "é=1", "日本語\n", "一一一\r\n", "да нет", `{"名前":"太郎"}`, "😀\n", "a\uFFFD\n",
		strings.Repeat("é😀\n", 5000)} {
		for _, form := range forms {
			for _, mark := range []string{"", byteOrderMark} {
				saved, _ := form.NewEncoder().Bytes([]byte(mark + want))
				if got, err := ToUTF8(saved, nil); err != nil || string(got) != want {
					t.Errorf("%.40q in %v became %.40q: %v", mark+want, form, got, err)
				}
			}
		}
	}
}

func TestBinaryDataIsNotTakenForUTF16(t *testing.T) {
	for _, data := range []string{"", "a\x00b\n", "\x00\x00\x00\x01\tvalue\n", "\x01\x00\x02\x00\n\x00", "\xff\t\xfe\n",
		"caf\xe9\n"} {
		if Decoder([]byte(data), nil) != nil {
			t.Errorf("%q would be decoded", data)
		}
	}
}

func TestToUTF8SaysWhatIsNoCharacter(t *testing.T) {
	for text, words := range map[string]string{
		"caf\xe9":                      `UTF-8: it has the byte 0xE9 after "caf"`,
		"a\rb\r\n\x80":                 "in line 3",
		"\xff\xfea\x00\x3d\xd8b\x00":   "UTF-16",
		"\xff\xfea\x00b":               "UTF-16",
		"\xff\xfe\x00\x00\x00\x00\x11": "UTF-32",
	} {
		if _, err := ToUTF8([]byte(text), nil); !errors.Is(err, ErrEncoding) || !strings.Contains(err.Error(), words) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestACharsetIsReadByItsName(t *testing.T) {
	for _, c := range []struct{ name, text, want string }{
		{"windows-1252", "caf\xe9 \x80", "café €"},
		{"cp1251", "\xe4\xe0", "да"},
		{"latin1", "caf\xe9", "café"},
		{"Shift_JIS", "\x93\xfa\x96\x7b", "日本"},
		{"utf-16le", "\xe5\x65\x2c\x67", "日本"},
		{"utf-8", "a\x00b\x00\uFFFD", "a\x00b\x00\uFFFD"},
		{"windows-1252", "\uFEFFcafé", "café"},
		{"windows-1252", "\x81", ""},
	} {
		charset, err := Charset(c.name)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := ToUTF8([]byte(c.text), charset); string(got) != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%q in %s became %q: %v", c.text, c.name, got, err)
		}
	}
	if _, err := Charset("ansi"); err == nil {
		t.Error("ansi names no one encoding")
	}
}
