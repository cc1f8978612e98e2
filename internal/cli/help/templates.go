package help

import (
	"embed"
	"slices"
	"strings"
	"text/template"

	"github.com/lockrun/lockrun/internal/config"
)

//go:embed templates
var templates embed.FS

// Page returns the manual page. It has no date, so that builds are reproducible.
func (m Manual) Page() string {
	return strings.ReplaceAll(m.render("man"), "-", `\-`) // roff would print a typographic hyphen
}

// Completion returns the completion script for a shell, or "" if there is none.
func (m Manual) Completion(shell string) string {
	if shell != "bash" && shell != "zsh" && shell != "fish" {
		return ""
	}
	return m.render(shell)
}

func (m Manual) render(name string) string {
	t := template.New(name + ".tmpl").Funcs(template.FuncMap{
		"commands":     func() config.Commands { return m.Commands },
		"commandNames": func() string { return commandNames(m.Commands) },
		"flags":        everyFlag,
		"flagsOnly":    func() string { return strings.Join(config.FlagsOnly(), ", ") },
		"optionsOf":    optionsOf,
		"choices":      m.choices,
		"lookup":       lookup,
		"takesKeys":    func(cmd *config.Command) bool { return strings.Contains(cmd.Args, "KEY") },
		"outcomes":     outcomeNames,
		"synopsis":     synopsis,
		"describe":     describe,
		"sentence":     func(s string) string { return strings.ToUpper(s[:1]) + s[1:] + "." },
		"roff":         roff,
		"zsh":          strings.NewReplacer("`", "", "'", `'\''`, "[", `\[`, "]", `\]`, ":", `\:`).Replace,
		"fish":         strings.NewReplacer("`", "", "'", `\'`).Replace,
	})
	var b strings.Builder
	if err := template.Must(t.ParseFS(templates, "templates/"+t.Name())).Execute(&b, m); err != nil {
		panic(err) // a bug in the template
	}
	return b.String()
}

// roff escapes text, so that no part of it is read as a formatting request.
func roff(text string) string {
	return `\&` + strings.NewReplacer(`\`, `\e`, "\n", "\n.sp\n\\&").Replace(text)
}

func commandNames(subcommands config.Commands) string {
	var names []string
	for _, cmd := range subcommands {
		names = append(names, cmd.Name)
	}
	return strings.Join(names, " ")
}

// optionsOf returns copies of a subcommand's options, each with its help text for that subcommand.
func optionsOf(cmd *config.Command) (all []*config.Option) {
	for _, o := range cmd.Flags() {
		own := *o
		own.Help = o.HelpIn(cmd)
		all = append(all, &own)
	}
	return all
}

func everyFlag() []config.Option {
	return slices.DeleteFunc(slices.Clone(config.Options), func(o config.Option) bool { return o.Setting })
}

// choices returns the completions for an option's value, separated by spaces.
func (m Manual) choices(o *config.Option) string {
	switch o.Name {
	case "exit-code":
		return strings.Join(config.ExitNames(m.ExitCodes), "= ") + "="
	case "hook":
		return strings.Join(config.Events, "= ") + "="
	case "wait":
		return "forever"
	}
	return strings.Join(o.Choices(), " ")
}

// lookup returns the argument for lockrun __complete if an option's values depend on the host or
// the store, and otherwise "".
func lookup(o *config.Option) string {
	switch {
	case o.Arg == "KEY", o.Arg == "P":
		return "keys"
	case o.Arg == "URL|NAME":
		return "stores"
	case o.Name == "host":
		return "hosts"
	}
	return ""
}

func outcomeNames() string {
	var names []string
	for _, o := range config.AllOutcomes {
		names = append(names, string(o))
	}
	return strings.Join(names, " ")
}
