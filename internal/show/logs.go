package show

import (
	"context"
	"fmt"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/ui"
)

// Logs prints the output that --keep-output saved for the newest run, or for the run with --token. It reports whether there was any.
func Logs(ctx context.Context, b backends.Backend, cfg *config.Config, p *Page) (bool, error) {
	runs, err := b.History(ctx, backends.Query{Key: cfg.Keys[0]})
	if err != nil {
		return false, err
	}
	for _, r := range runs {
		if r.Output == "" || cfg.Token != 0 && r.Token != cfg.Token {
			continue
		}
		p.Untrusted(r.Output)
		return true, nil
	}
	return false, nil
}

// Untrusted prints text that comes from other hosts. Only a terminal needs protection from it.
func (p *Page) Untrusted(text string) {
	if p.terminal {
		text = defused(text)
	}
	fmt.Fprint(p, text)
}

// defused escapes all control characters except newlines and tabs, so that a job's output cannot control the terminal.
func defused(text string) string {
	lines := strings.Split(strings.TrimSuffix(strings.ReplaceAll(text, "\r\n", "\n"), "\n"), "\n")
	for i, line := range lines {
		cells := strings.Split(line, "\t")
		for j, cell := range cells {
			cells[j] = ui.OneLine(cell)
		}
		lines[i] = strings.Join(cells, "\t")
	}
	return strings.Join(lines, "\n") + "\n"
}
