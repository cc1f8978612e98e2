package apply

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/cli/crontab/installed"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/sys/home"
)

// jobSettings determines the settings with which cron will run the lines of a crontab.
type jobSettings struct {
	inv  *invocation.Invocation
	in   installed.Crontab
	cron installed.Cron

	environments map[string]jobEnvironment // by user and crontab variables
}

type jobEnvironment struct {
	env       []string // nil if it is unknown
	isOther   bool     // the job's user is not the caller
	mayDiffer bool     // the job may get settings that env lacks
}

func newJobSettings(inv *invocation.Invocation, in installed.Crontab, o crontab.Options) *jobSettings {
	return &jobSettings{inv: inv, in: in, cron: installed.CronOf(o.Host), environments: map[string]jobEnvironment{}}
}

// of returns the settings and ticks of a line that starts a run at each of its ticks. It returns
// nil if they are uncertain, or if the caller might not reach the same store as the job.
func (s *jobSettings) of(l crontab.Line) (*config.Config, *schedule.Schedule) {
	argv, vars := l.Arguments(), l.Variables()
	job := s.environmentOf(l.User, vars)

	namesStore := l.Flags["backend"] != nil || (vars["LOCKRUN_BACKEND"] != "" && config.Variable(job.env, "LOCKRUN_BACKEND") != "")
	if argv == nil || job.env == nil || (job.mayDiffer && !namesStore) {
		return nil, nil
	}

	// Root must not use the servers and password files of a file that another user may control.
	file := cmp.Or(l.Flags.Last("config"), config.Variable(job.env, "LOCKRUN_CONFIG"))
	if file != "" && (!filepath.IsAbs(file) || (job.isOther && !crontab.SameFile(file, s.inv.Cfg.ConfigFile))) {
		return nil, nil
	}

	cfg, problems := config.Read(s.inv.Manual.Commands, argv, job.env, s.inv.Manual.ExitCodes)
	if len(problems) > 0 || cfg.Help || cfg.RunID != "" || !schedule.Same(cfg.Schedule, l.Times()) || !s.reaches(cfg.Backends[0], job) {
		return nil, nil
	}

	// BusyBox passes the daemon's own TZ to jobs. If the caller has TZ, the daemon may have one too.
	if s.cron.Kind == crontab.BusyBox && !schedule.HasZone(cfg.Schedule) && config.Variable(s.inv.Env, "TZ") != "" {
		return nil, nil
	}
	return cfg, crontab.ScheduleIn(cfg.Schedule, config.Variable(job.env, "TZ"))
}

func (s *jobSettings) environmentOf(user string, vars map[string]string) jobEnvironment {
	id := fmt.Sprintf("%q %q", user, vars)
	if known, isKnown := s.environments[id]; isKnown {
		return known
	}

	var job jobEnvironment
	if account, err := installed.AccountOf(user, s.inv.Env); err == nil {
		job.isOther, job.mayDiffer = account.IsOther(), s.cron.MayConfigure(account, s.in, s.inv.Env)
		v := s.cron.Variables(account, s.in, vars, nil)

		// Like the other checks of --apply, read the caller's files in place of the job's.
		if vars["HOME"] == "" {
			v.Values["HOME"] = config.Variable(s.inv.Env, "HOME")
		}
		if !job.isOther || (vars["HOME"]+v.Values["XDG_CONFIG_HOME"] == "" && s.inv.Cfg.Jobs.HasFilesOf(user)) {
			job.env = v.Env()
		}
	}

	s.environments[id] = job
	return job
}

// placeVariables lists, by scheme, the environment variables that can complete a store's URL, and
// the parameter that makes each irrelevant.
var placeVariables = map[string]map[string]string{
	"postgres":   postgresVariables,
	"postgresql": postgresVariables,
	"dynamodb":   {"AWS_PROFILE": "endpoint", "AWS_REGION": "region", "AWS_ENDPOINT_URL": "endpoint", "AWS_ENDPOINT_URL_DYNAMODB": "endpoint"},
	"s3":         {"AWS_ENDPOINT_URL": "endpoint", "AWS_ENDPOINT_URL_S3": "endpoint"},
	"azblob":     {"AZURE_STORAGE_CONNECTION_STRING": "endpoint"},
	"gs":         {"STORAGE_EMULATOR_HOST": "endpoint"},
	"firestore":  {"FIRESTORE_EMULATOR_HOST": "emulator"},
	"kubernetes": {"KUBECONFIG": "", "KUBERNETES_SERVICE_HOST": "context"},
}

var postgresVariables = map[string]string{
	"PGHOST": "host", "PGPORT": "port", "PGDATABASE": "dbname", "PGUSER": "user", "PGSERVICE": "service", "PGOPTIONS": "options",
}

// reaches reports whether st is the same store for the caller as for a job.
func (s *jobSettings) reaches(st config.Store, job jobEnvironment) bool {
	callers := func(name string) string { return config.Variable(s.inv.Env, name) }
	jobs := func(name string) string { return config.Variable(job.env, name) }

	if st.URL == "" {
		path := home.Database(jobs, os.Geteuid())
		return !job.isOther && callers("LOCKRUN_BACKEND") == "" && path != "" && path == s.fileOf(st)
	}

	u, err := backends.ParseURL(st.URL)
	if err != nil || u.Scheme == "sqlite" {
		return err == nil
	}

	given := parametersOf(u)
	for name, parameter := range placeVariables[u.Scheme] {
		if callers(name) != jobs(name) && !given[parameter] {
			return false
		}
	}

	// These URLs leave the cluster, account or database role to the user's own name and files.
	isPersonal := slices.Contains([]string{"kubernetes", "dynamodb"}, u.Scheme) || (placeVariables[u.Scheme]["PGUSER"] != "" && !given["user"])
	return !job.isOther || !isPersonal
}

// fileOf returns the path at which the caller finds st, or "" if st is not a SQLite file.
func (s *jobSettings) fileOf(st config.Store) string {
	if st.URL == "" {
		return home.Database(func(name string) string { return config.Variable(s.inv.Env, name) }, os.Geteuid())
	}
	if u, err := backends.ParseURL(st.URL); err == nil && u.Scheme == "sqlite" {
		return u.Path
	}
	return ""
}

// parametersOf returns the parameters of placeVariables for which a run ignores the environment.
func parametersOf(u *backends.URL) map[string]bool {
	given := map[string]bool{"dbname": len(u.Path) > 1, "user": u.User != ""}
	for _, addr := range u.Addrs("") {
		host, port, _ := net.SplitHostPort(addr)
		given["host"], given["port"] = given["host"] || host != "", given["port"] || port != ""
	}
	for name := range u.Query {
		given[name] = given[name] || u.Param(name) != ""
	}

	// With such a complete URL, the PostgreSQL store uses its own defaults.
	if given["user"] && given["host"] && given["dbname"] && !given["service"] {
		given["port"], given["options"] = true, true
	}
	return given
}
