package crontab

import (
	"cmp"
	"strings"
)

// manager is a tool, such as Ansible, that generates a job's line and would overwrite the lockrun
// call.
type manager struct {
	name  string // "" for none
	line  int    // line of the tool's comment
	split bool   // a directive separates that comment from the job
}

// managers tracks which tool manages the file, the current block and the next job, according to the
// comments that the tools write.
type managers struct{ file, block, job manager }

const djangoCrontab = "django-crontab"

var (
	jobComment  = pattern(`^#\s*(?:(Ansible): |(Puppet|Chef) Name:|.*\b(SALT)_CRON_IDENTIFIER:)`)
	blockBegin  = pattern(`(?i)^#+\s*(?:begin|start)\b.*\b(?:managed|generated)\b`)
	blockEnd    = pattern(`(?i)^#+\s*end\b.*\b(?:managed|generated)\b`)
	fileComment = pattern(`(?i)\bansible[ _]managed\b|\b(?:managed|generated|maintained) (?:by|with|via) (?:ansible|puppet|chef|salt)|` +
		`\b(?:file|crontab) (?:is|was|has been) (?:auto-?|automatically )?generated\b|\bwill be overwritten\b|^#+\s*auto-?generated\b`)
	toolName    = pattern(`(?i)\b(ansible|puppet|chef|salt|whenever)`)
	lineComment = pattern(`\s#\s*(django-cronjobs) for `)
)

func (m *managers) read(line int, comment string) {
	tool := manager{name: "another tool", line: line}
	if name := strings.ToLower(toolName().FindString(comment)); name != "" {
		tool.name = strings.ToUpper(name[:1]) + name[1:]
	}

	switch {
	case jobComment().MatchString(comment):
		m.job = tool
	case blockBegin().MatchString(comment):
		m.block = tool
	case blockEnd().MatchString(comment):
		m.block = manager{}
	case strings.HasPrefix(comment, "# HEADER:"): // Puppet manages only the jobs that it has named
	case fileComment().MatchString(comment) && m.block.name == "":
		m.file = tool
	}
}

func (m *managers) endJob() { m.job = manager{} }

// passVariable handles a variable assignment, which ends a tool's per-job comment. Puppet and Chef
// are exceptions, because they write a job's variables between the comment and the job.
func (m *managers) passVariable() {
	if !among("Puppet Chef", m.job.name) {
		m.endJob()
	}
}

// of returns the manager of the next job, given its command and the directive above it.
func (m *managers) of(command string, above directive) manager {
	if lineComment().MatchString(command) {
		return manager{name: djangoCrontab}
	}

	tool := cmp.Or(m.job, m.block, m.file)
	tool.split = m.job.name == "Ansible" && above.line > m.job.line
	return tool
}
