package crontab

import (
	"fmt"
	"slices"
)

// Severity is the consequence of a finding. Each includes those of the lower values.
type Severity int

// The severities, from lowest to highest.
const (
	Warning Severity = iota // the line may be correct as written
	Problem                 // --check fails
	Risk                    // --apply refuses, and may advise --force
	Fault                   // --apply refuses, and never advises --force
	Error                   // the crontab cannot be converted, even with --force
)

// Finding is an error or a warning about a crontab.
type Finding struct {
	Line     int    // 0 if Text is not about a line of the input
	Text     string // the problem and its remedy
	Severity Severity
}

// String returns the finding as a message.
func (f Finding) String() string {
	if f.Line == 0 {
		return f.Text
	}
	return fmt.Sprintf("line %d: %s", f.Line, f.Text)
}

func (f Finding) isError() bool { return f.Severity == Error }

func (c *converter) report(severity Severity, line int, format string, a ...any) {
	c.findings = append(c.findings, Finding{Line: line, Text: fmt.Sprintf(format, a...), Severity: severity})
}

func (c *converter) warn(line int, text string) { c.report(Warning, line, "%s", text) }

// warnOnce is like warn, but reports each text only for the first line that has the problem.
func (c *converter) warnOnce(line int, text string) {
	if c.warned == nil {
		c.warned = map[string]bool{}
	}

	if !c.warned[text] {
		c.warn(line, text)
	}
	c.warned[text] = true
}

// fail reports an Error.
func (c *converter) fail(line int, format string, a ...any) {
	c.report(Error, line, format, a...)

	// Drop a repeated finding, because an invalid defaults directive fails for every job below it.
	if n := len(c.findings); n > 1 && c.findings[n-2] == c.findings[n-1] {
		c.findings = c.findings[:n-1]
	}
}

func (c *converter) sorted() []Finding {
	slices.SortStableFunc(c.findings, func(a, b Finding) int { return a.Line - b.Line })
	return c.findings
}
