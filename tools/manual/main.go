// Command manual writes manual pages and shell completion for the daemons. It knows none of their commands, flags or
// settings: it reads what they print for -h and config.
package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
)

func main() {
	out := flag.String("out", "share", "directory to write to")
	date := flag.String("date", "", "date of the pages, as 2006-01-02")
	flag.Parse()
	for _, binary := range flag.Args() {
		if err := write(binary, *out, *date); err != nil {
			fmt.Fprintln(os.Stderr, "manual:", err)
			os.Exit(1)
		}
	}
}

func write(binary, out, date string) error {
	p, err := readProgram(binary)
	if err != nil {
		return err
	}
	for name, text := range map[string]string{
		"man/man1/%s.1":                     p.commandsPage(date),
		"man/man5/%s.conf.5":                p.settingsPage(date),
		"bash-completion/completions/%s":    p.bash(),
		"zsh/site-functions/_%s":            p.zsh(),
		"fish/vendor_completions.d/%s.fish": p.fish(),
	} {
		path := filepath.Join(out, fmt.Sprintf(name, p.name))
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}
