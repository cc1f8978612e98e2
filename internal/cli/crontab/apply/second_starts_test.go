package apply

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/record/reason"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

func TestMovedJobStartsAgain(t *testing.T) {
	at := func(dayAndTime string) time.Time {
		return testutil.Must(time.Parse("2006-01-02T15:04", "2030-01-"+dayAndTime))
	}
	now := at("10T12:00")

	// ran returns the entry of a job that has run the given ticks, newest first.
	ran := func(ticks ...string) *core.Entry {
		e := &core.Entry{States: []backends.State{{State: backends.Free}}}
		for _, tick := range ticks {
			e.Recent = append(e.Recent, backends.Record{RunID: at(tick).Format(time.RFC3339), Outcome: backends.Succeeded})
		}
		return e
	}
	paused := func(pauses ...core.PauseRule) *core.Entry {
		e := ran("10T02:00")
		e.Pauses = pauses
		return e
	}
	marked := func(e *core.Entry, tick string) *core.Entry {
		e.Recent = slices.Insert(e.Recent, 1, backends.Record{RunID: at(tick).Format(time.RFC3339), Outcome: backends.Succeeded, Reason: reason.Marked("")})
		return e
	}
	own, all := core.PauseRule{}, core.PauseRule{Scope: backends.PrefixScope("")}
	until := func(p core.PauseRule, end string) core.PauseRule {
		p.Until = at(end)
		return p
	}

	pay := func(times, options string) string { return times + " pay # lockrun: --key pay " + options }
	early, late := pay("0 2 * * *", "--attempts 1"), pay("0 15 * * *", "--attempts 1")
	byHand := func(times string) string {
		return times + " lockrun -b prod -k pay --attempts 1 --schedule '" + times + "' -- pay"
	}

	once := func(times string) string { return pay(times, "--attempts 1") }
	first, fifteenth := once("0 2 1 * *"), once("0 2 15 * *")

	messages := map[string]string{
		"weekly":            `today, at .*: lockrun pause`,
		"later this week":   `this week, at 2030-01-1[^;]*; apply the new schedule after that time$`,
		"later this month":  `this month, at 2030-01-1`,
		"later this year":   `this year, at 2030-0[67]`,
		"monthly, no store": `its store cannot confirm; apply`,
	}

	for name, c := range map[string]struct {
		old, next string
		entry     *core.Entry
		want      bool
	}{
		"later today":         {early, late, ran("10T02:00", "09T02:00"), true},
		"hand-written":        {byHand("0 2 * * *"), byHand("0 15 * * *"), ran("10T02:00"), true},
		"weekly":              {pay("0 2 * * thu", "--attempts 2"), pay("0 15 * * thu", "--attempts 2"), ran("10T02:00"), true},
		"another zone":        {early, "CRON_TZ=Pacific/Pago_Pago\n" + early, ran("10T02:00"), true},
		"moved again":         {late, pay("0 18 * * *", "--attempts 1"), ran("10T02:00"), true},
		"moved back":          {early, late, ran("10T02:00", "09T15:00", "08T09:00"), true},
		"store unavailable":   {early, late, nil, true},
		"pause too short":     {early, late, paused(until(own, "10T14:59")), true},
		"first lock":          {"0 2 * * * pay # lockrun: skip", late, ran(), true},
		"old run is waiting":  {pay("0 11 * * *", "--attempts 1 --splay 2h"), late + " --splay 2h", ran(), true},
		"pause until later":   {early, late, paused(until(own, "10T15:01")), false},
		"pause without end":   {early, late, paused(own), false},
		"other hosts moved":   {early, late, ran("10T02:00", "09T15:00", "09T02:00"), false},
		"others have a lock":  {"0 2 * * * pay # lockrun: skip", late, ran("09T15:00"), false},
		"did not run today":   {early, late, ran("09T02:00"), false},
		"old time is to come": {late, pay("0 18 * * *", "--attempts 1"), nil, false},
		"new time has passed": {early, pay("0 11 * * *", "--attempts 1"), ran("10T02:00"), false},
		"not due today":       {early, pay("0 15 * * fri", "--attempts 1"), ran("10T02:00"), false},
		"no --attempts":       {pay("0 2 * * *", ""), pay("0 15 * * *", ""), ran("10T02:00"), false},
		"now twice a day":     {early, pay("0 2,15 * * *", "--attempts 1"), ran("10T02:00"), false},
		"was twice a day":     {pay("0 2,14 * * *", "--attempts 1"), late, ran("10T02:00"), false},
		"only another option": {late, late + " --ttl 5m", ran("10T02:00"), false},

		"all are paused":            {early, late, paused(all), true},
		"all, until later":          {early, late, paused(until(all, "10T15:01")), false},
		"all, and the job":          {early, late, paused(all, until(own, "10T15:01")), false},
		"pause ends during --splay": {early, late + " --splay 1h", paused(until(own, "10T15:30")), true},
		"waits for any pause":       {early, late + " --wait forever", paused(own), true},
		"a mark of another day":     {early, late, marked(ran("10T02:00", "09T02:00"), "09T15:00"), true},
		"a mark of the next tick":   {early, late, marked(ran("10T02:00", "09T02:00"), "10T15:00"), false},

		// Now is a Thursday.
		"later this week":        {once("0 2 * * mon"), once("0 2 * * fri"), ran("07T02:00"), true},
		"Sunday ends the week":   {once("0 2 * * mon"), once("0 2 * * sun"), ran("07T02:00"), true},
		"later this month":       {first, fifteenth, ran("01T02:00"), true},
		"later this year":        {once("@yearly"), once("0 2 1 7 *"), ran("01T00:00"), true},
		"quarterly to monthly":   {once("0 2 1 */3 *"), fifteenth, ran("01T02:00"), true},
		"monthly, no store":      {first, fifteenth, nil, true},
		"monthly, first lock":    {"0 2 1 * * pay # lockrun: skip", fifteenth, ran(), true},
		"monthly, paused":        {once("0 2 10 * *"), fifteenth, paused(until(own, "15T02:01")), false},
		"Monday begins the week": {once("0 2 * * sun"), once("0 2 * * fri"), ran("06T02:00"), false},
		"day has passed":         {first, once("0 2 5 * *"), ran("01T02:00"), false},
		"old day is to come":     {fifteenth, once("0 2 20 * *"), nil, false},
		"did not run this month": {first, fifteenth, ran(), false},
		"now twice a month":      {first, once("0 2 1,15 * *"), ran("01T02:00"), false},
		"was twice a month":      {once("0 2 1,20 * *"), fifteenth, ran("01T02:00"), false},
		"was daily":              {early, once("0 2 * * fri"), ran("09T02:00"), false},
		"monthly, no --attempts": {pay("0 2 1 * *", ""), pay("0 2 15 * *", ""), ran("01T02:00"), false},
		// February's run is on January 31 in the old zone. To wait until after it would lose it.
		"next month's run": {first, "CRON_TZ=Asia/Tokyo\n" + first, ran("01T02:00"), false},
	} {
		o := crontab.Options{Zone: "UTC", Program: "lockrun", Commands: Commands}
		convert := func(text string) string {
			converted, _ := crontab.Wrap("# lockrun: defaults -b prod\n"+text, o)
			if !strings.Contains(converted, "pay") {
				t.Fatalf("%s: cannot convert %s", name, text)
			}
			return converted
		}

		changes, _ := crontab.Compare(convert(c.old), convert(c.next), o)
		if m := changes[0].Retiming; (m != nil && m.MayRepeat && startsAgain(m, c.entry, now) != schedule.NoPeriod) != c.want {
			t.Errorf("%s: want %v", name, c.want)
		} else if want, isChecked := messages[name]; isChecked {
			got := describeSecondStart(changes[0], startsAgain(changes[0].Retiming, c.entry, now), c.entry != nil, now)
			if !regexp.MustCompile(want).MatchString(got) {
				t.Errorf("%s: got %s, want %s", name, got, want)
			}
		}
	}
}
