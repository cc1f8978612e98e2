package crontab

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// token contains hunter2, which no name or message may show in any case.
const token = "hunter2Qx7LmZp4Vt9Kd"

func showsToken(text string) bool { return strings.Contains(strings.ToLower(text), "hunter2") }

// tokenLines are commands in which a secret is taken for the program. adopted is a pattern.
var tokenLines = []struct {
	command, about, adopted string
	hasSafeKey              bool // the default key shows no part of the secret
}{
	{command: "python3 2024_upload.py " + token, about: "2024_upload.py", adopted: "2024_upload-HASH"},
	{command: "python3 - " + token, about: "python3", adopted: "python3-HASH"},
	{command: "php -- " + token, about: "php", adopted: "php-HASH"},
	{command: "python3 -mapp " + token, about: "python3", adopted: "python3-HASH"},
	{command: "flock 1.lock ./job " + token, about: "flock", adopted: "flock-HASH"},
	{command: "flock 1.lock ./job.sh " + token, about: "job.sh", adopted: "job-HASH"},
	{command: "cd /srv && timeout 1h /venv/bin/python3 1.py " + token, about: "1.py in /srv", adopted: "1-HASH"},
	{command: "python3 1.py $KNOWN", about: "1.py", adopted: "1-HASH"},
	{command: "python3 1.py ghp_hunter2abcdefghijk4", about: "1.py", adopted: "1-HASH"},
	{command: "python3 1.py https://hooks.example/T1/" + token, about: "1.py", adopted: "1-HASH"},
	{command: "python3 1.py postgres://app:hunter2@db:5432", about: "1.py", adopted: "1-HASH"},
	{command: "python3 1.py redis://:hunter2@db/", about: "1.py", adopted: "1-HASH"},
	{command: "python3 1.py --password hunter2", about: "1.py", adopted: "1-HASH"},
	{command: "python3 1.py --api-key hunter2", about: "1.py", adopted: "1-HASH"},
	{command: "python3 1.py --auth hunter2", about: "1.py", adopted: "1-HASH"},
	{command: "python3 1.py --client-secret hunter2", about: "1.py", adopted: "1-HASH"},
	{command: "python3 1.py --sync " + token, about: "1.py", adopted: "1-HASH"},
	{command: "python3 1.py -m " + token, about: "1.py", adopted: "1-HASH"},
	{command: "python3 -mapp -m " + token, about: "python3", adopted: "python3-HASH"},
	{command: "python3 -m 01_load -m " + token, about: "python3", adopted: "python3-HASH"},
	{command: "bash 1.sh -c " + token, about: "1.sh", adopted: "1-HASH"},
	{command: "sh -c 'python3 1.py " + token + "'", about: "1.py", adopted: "1-HASH"},
	{command: "python3 1.py " + token + " (", adopted: "1-HASH"},

	{command: "curl https://get.example/a | bash -s " + token, about: "curl get.example, bash", adopted: "get-example", hasSafeKey: true},
	{command: "python3 1.py SG." + token, about: "1.py", adopted: "1-HASH", hasSafeKey: true},
	{command: "date; python3 1.py " + token, about: "date, 1.py", adopted: "1-HASH", hasSafeKey: true},
	{command: "python3 1.py --token 9hunter2 -e prod", about: "1.py", adopted: "1-HASH", hasSafeKey: true},
}

const tokenVariable = "KNOWN=" + token + "\n"

func TestAdoptedLineShowsNoToken(t *testing.T) {
	for _, c := range tokenLines {
		source, findings := Adopt(tokenVariable+"@daily "+c.command, options)
		line := Lines(mustWrap(t, source, bare()), bare())[0]

		wantKey := regexp.MustCompile("^" + strings.Replace(c.adopted, "HASH", "[0-9a-f]{8}", 1) + "$")
		if about := line.Flags.Last("about"); !wantKey.MatchString(line.Key) || about != c.about || showsToken(fmt.Sprint(findings)) {
			t.Errorf("%s: key %q, description %q, findings %v", c.command, line.Key, about, findings)
		}
	}
}

func TestDefaultKeyThatWouldShowATokenIsRefused(t *testing.T) {
	for _, c := range tokenLines {
		text := tokenVariable + "@daily " + c.command

		out, findings := Wrap(text, options)
		isRefused := out == "" && len(findings) == 1 && findings[0].Line == 2 && strings.Contains(findings[0].Text, "current key, without its prefix")
		if isRefused == c.hasSafeKey || showsToken(fmt.Sprint(findings, Check(text, options))) {
			t.Errorf("%s: got %q and %v", c.command, out, findings)
		}

		for _, safe := range []string{out, mustWrap(t, text+" # lockrun: --key mine", options)} {
			for _, l := range Lines(safe, options) {
				if showsToken(l.Key) || l.Flags.Last("about") != c.about {
					t.Errorf("%s: key %q, description %q", c.command, l.Key, l.Flags.Last("about"))
				}
			}
		}
		if changes, _ := Compare(strings.Replace(text, "$KNOWN", token, 1), "@daily other", options); showsToken(fmt.Sprint(changes)) {
			t.Errorf("%s: the changes are %v", c.command, changes)
		}
	}
}

func TestJobsThatDifferInTheirTokensGetTheirOwnKeys(t *testing.T) {
	keyOf := func(command string) string {
		source, _ := Adopt("@daily "+command, options)
		return keysIn(t, source)[0]
	}

	// The hash is that of the default key of release 1.11.0.
	if first, second := keyOf("python3 1.py "+token), keyOf("python3 1.py "+token+"2"); first != "1-cfacfc7b" || second == first {
		t.Errorf("got the keys %q and %q", first, second)
	}
}

func TestConvertedLineWithATokenStaysAsItIs(t *testing.T) {
	const key = "hunter2qx7lmzp4vt9kd-cfacfc7b"
	const converted = "@daily /opt/lockrun --key " + key + " -b prod --about " + token + " --wait 30s --standby 30s " +
		"--schedule 'CRON_TZ=Europe/Berlin @daily' -c 'python3 1.py " + token + "'\n"

	if out, findings := Wrap(converted, options); out != converted || len(findings) > 0 {
		t.Errorf("got %v and %s", findings, out)
	}

	source, _ := Adopt(converted, bare())
	next := mustWrap(t, source, bare())
	if line := Lines(next, bare())[0]; line.Key != key || line.Flags.Last("about") != "1.py" {
		t.Errorf("the adopted line is %s", next)
	}

	// The store has the earlier description until the job's next run.
	changes, _ := Compare("@daily python3 1.py "+token, next, bare())
	if !changes[0].IsDescribedAs(token) {
		t.Errorf("%+v is taken for another job", changes[0])
	}
}

func TestAdoptedJobWithATokenCanMoveIntoAScript(t *testing.T) {
	const plain = "@daily python3 1.py " + token
	source, _ := Adopt(plain, options)

	changes, _ := Compare(plain, mustWrap(t, strings.Replace(source, "python3 1.py "+token, "./upload", 1), bare()), bare())
	for _, c := range changes {
		if c.Stray {
			t.Errorf("%s counts as missing", c.Name)
		}
	}
}

// The default keys and descriptions are those of release 1.11.0.
func TestOrdinaryArgumentsKeepTheirKeysAndDescriptions(t *testing.T) {
	for _, c := range []struct{ command, key, adopted, about string }{
		{"python3 01_fetch.py", "python3-f6559b10", "python3", ""},
		{"./01_load.sh hunter2Qx7LmZp4Vt9Kd", "01_load-fe0e7707", "01_load", "01_load.sh"},
		{"timeout -k 5 1.5h nice -n 10 ionice -c 3 ./job", "job-83a454a8", "job", "job"},
		{"flock -w 0.5 /run/1.lock ./job", "job-d9226091", "job", "job"},
		{"sudo -u 1app ./job", "job-352449a7", "job", "job"},
		{"env - A=1 ./job", "job-a09fe719", "job", "job"},
		{"php -d memory_limit=1G artisan send", "artisan-653466c3", "artisan-send", "artisan send"},
		{"python3 01_charge.py daily", "daily-fce5eef4", "daily", "daily"},
		{"bash - ./job.sh", "job-2d9b6aa4", "job", "job.sh"},
		{"env -C 2024-reports ./job", "job-baf8f0ac", "job", "job"},
		{"flock -n 1.lock ./job", "flock-4d9a9b9b", "flock", ""},
		{"nice export2postgresql", "export2postgresql-76114187", "export2postgresql", "export2postgresql"},
		{"python3 01_x.py --token $TOKEN", "job-9b6cda0f", "job", ""},
		{"bash 10-backup.sh db01.example.com", "db01-a07b1812", "10-backup-a07b1812", "db01.example.com"},
		{"python3 01_x.py --keyspace shop", "shop-c69125cf", "01_x-c69125cf", "shop"},
		{"python3 01_x.py --sort-key name", "name-0222886a", "01_x-0222886a", "name"},
		{"python3 01_x.py --no-password shop", "shop-1c04dfdc", "01_x-1c04dfdc", "shop"},
		{"python3 01_x.py postgres://app:pw@db/shop", "shop-976f0bff", "01_x-976f0bff", "shop"},
		{"nice /opt/Export2024Postgresql", "export2024postgresql-0a5bc9ec", "export2024postgresql", "/opt/Export2024Postgresql"},
		{"nice ./Export2024Postgresql", "export2024postgresql-76371f1a", "export2024postgresql", "Export2024Postgresql"},
		{"python3 Export2024Postgresql.py", "export2024postgresql-8d9cd030", "export2024postgresql", "Export2024Postgresql.py"},
		{"python3 -u -m app.ExportInvoicesToS3", "app-0b79f0b3", "app-exportinvoicestos3", "app.ExportInvoicesToS3"},
		{"node SyncInvoicesToS3Bucket.cjs", "syncinvoicestos3bucket-af7a7d2a", "syncinvoicestos3bucket-cjs", "SyncInvoicesToS3Bucket.cjs"},
		{"nice ~deploy/bin/SyncInvoicesToS3Bucket", "syncinvoicestos3bucket-99d8474d", "syncinvoicestos3bucket", "SyncInvoicesToS3Bucket"},
		{"Export2024Postgresql", "export2024postgresql-84993e2b", "export2024postgresql", "Export2024Postgresql"},
	} {
		source, _ := Adopt("@daily "+c.command, options)
		line := Lines(mustWrap(t, "@daily "+c.command, options), options)[0]

		if adopted := keysIn(t, source)[0]; line.Key != c.key || adopted != c.adopted || line.Flags.Last("about") != c.about {
			t.Errorf("%s: key %q, adopted key %q, description %q", c.command, line.Key, adopted, line.Flags.Last("about"))
		}
	}
}

func TestCheckNamesAStageOutsideTheLockByItsFirstWord(t *testing.T) {
	const call = "lockrun -b prod -k k --schedule @daily -- job"

	for line, want := range map[string]string{
		call + " | python3 2024_upload.py hunter2":      "python3",
		call + " | /bin/sh 01_load.sh -c hunter2":       "sh",
		call + " | $KNOWN":                              "$KNOWN",
		call + " $(date) | timeout 5 load":              "timeout",
		"bash -c '" + call + "; python3 1.py hunter2'":  "python3",
		"cd /srv && php -- hunter2 && " + call + " | b": "php",
	} {
		findings := withoutWarnings(Check(tokenVariable+"@daily "+line, options))
		if len(findings) != 1 || !strings.HasPrefix(findings[0].Text, `"`+want+`" runs outside the lock`) {
			t.Errorf("%s: got %v", line, findings)
		}
	}
}
