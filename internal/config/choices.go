package config

import "slices"

// choice points to the field of an option that has a fixed set of values. Such a field is an
// integer, because a misspelled string literal would convert to a named string type and compile.
// Its zero value is the option's default.
type choice interface {
	names() []string // as the user writes them, indexed by value
	set(value int)
}

// Choices returns the values that the option accepts, or nil if they are not a fixed set.
func (o *Option) Choices() []string {
	if field, ok := o.at(&Config{}).(choice); ok {
		return slices.Clone(field.names())
	}
	return nil
}

// Descendants is the value of --descendants.
type Descendants int

// These are the values of --descendants.
const (
	DescendantsAuto Descendants = iota
	DescendantsLeave
	DescendantsWait
	DescendantsKill
)

func (Descendants) names() []string {
	return []string{DescendantsAuto: "auto", DescendantsLeave: "leave", DescendantsWait: "wait", DescendantsKill: "kill"}
}

func (d Descendants) String() string { return d.names()[d] }
func (d *Descendants) set(value int) { *d = Descendants(value) }

// OnLost is the value of --on-lost.
type OnLost int

// These are the values of --on-lost.
const (
	OnLostKill OnLost = iota
	OnLostContinue
)

func (OnLost) names() []string { return []string{OnLostKill: "kill", OnLostContinue: "continue"} }

func (o OnLost) String() string { return o.names()[o] }
func (o *OnLost) set(value int) { *o = OnLost(value) }

// OnUnavailable is the value of --on-unavailable.
type OnUnavailable int

// These are the values of --on-unavailable.
const (
	OnUnavailableFail OnUnavailable = iota
	OnUnavailableSkip
	OnUnavailableRun
	OnUnavailableFallback
)

func (OnUnavailable) names() []string {
	return []string{
		OnUnavailableFail: "fail", OnUnavailableSkip: "skip",
		OnUnavailableRun: "run", OnUnavailableFallback: "fallback",
	}
}

func (o OnUnavailable) String() string { return o.names()[o] }
func (o *OnUnavailable) set(value int) { *o = OnUnavailable(value) }

// LogFormat is the value of --log-format.
type LogFormat int

// These are the values of --log-format.
const (
	LogFormatText LogFormat = iota
	LogFormatJSON
)

func (LogFormat) names() []string { return []string{LogFormatText: "text", LogFormatJSON: "json"} }

func (f LogFormat) String() string { return f.names()[f] }
func (f *LogFormat) set(value int) { *f = LogFormat(value) }
