// Command manual writes manual pages and shell completion for the daemons and the command line. It knows none of their commands,
// flags or settings: it reads what the daemons print for -h and config, and how geminga describes itself.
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

var completionPaths = map[string]string{
	"bash": "bash-completion/completions/%s", "zsh": "zsh/site-functions/_%s", "fish": "fish/vendor_completions.d/%s.fish",
}

func daemonFiles(binary, date string) (map[string]string, error) {
	p, err := readProgram(binary)
	if err != nil {
		return nil, err
	}
	files := map[string]string{
		"man/man1/" + p.name + ".1": p.commandsPage(date), "man/man5/" + p.name + ".conf.5": p.settingsPage(date),
	}
	for shell, text := range map[string]string{"bash": p.bash(), "zsh": p.zsh(), "fish": p.fish()} {
		files[fmt.Sprintf(completionPaths[shell], p.name)] = text
	}
	return files, nil
}

func write(binary, out, date string) error {
	read := daemonFiles
	if filepath.Base(binary) == "geminga" {
		read = cliFiles
	}
	files, err := read(binary, date)
	if err != nil {
		return err
	}
	for name, text := range files {
		path := filepath.Join(out, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}
