package config

import (
	"strings"
	"testing"
	"time"
)

func TestParseDuration(t *testing.T) {
	const day = 24 * time.Hour
	for s, want := range map[string]time.Duration{
		"0": 0, "0s": 0, "0d": 0, "0d0h": 0,
		"90s": 90 * time.Second, "1h30m": 90 * time.Minute, "300ms": 300 * time.Millisecond, "1.5h": 90 * time.Minute,
		"1d": day, "1d12h": 36 * time.Hour, "1.5d": 36 * time.Hour, "0d1s": time.Second, "3650d": 3650 * day, "+5s": 5 * time.Second,
		"PT25M": 25 * time.Minute, "P1DT12H": 36 * time.Hour, "1h 30min": 90 * time.Minute, "2 days": 2 * day, "1D": day,
		"1w": 7 * day, "2 weeks": 14 * day, "P1W": 7 * day,
		"1d0s": day, "2d3h4m5s6ms": 2*day + 3*time.Hour + 4*time.Minute + 5*time.Second + 6*time.Millisecond,
	} {
		if got, err := parseDuration(s); err != nil || got != want {
			t.Errorf("%s: %v, %v", s, got, err)
		}
	}
	for s, why := range map[string]string{
		"": "not a duration", "-5s": "negative", "-1d": "negative", "-.5s": "negative",
		"--key": "not a duration", "-k": "not a duration", "-": "not a duration",
		"60": "no unit; write 60s", "1.5": "no unit", "soon": "not a duration", "auto": "not a duration", "d": "not a duration",
		"12h1d": "not a duration", "1d1d": "not a duration", "5M": "minutes or months", "P1M": "not a duration",
		"3651d": "ten years", "99999999999d": "ten years", "3650d9000000000s": "ten years", "99999999999h": "not a duration", "87601h": "ten years", "NaNd": "ten years",
		"522w": "ten years", "2635249153387078803w": "ten years",
		"1d1": "not a duration", "1 5m": "not a duration", "1month": "not a duration", "PT": "not a duration",
	} {
		if got, err := parseDuration(s); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%q: %v, %v; want %s", s, got, err, why)
		}
	}
}

func FuzzDuration(f *testing.F) {
	for _, s := range []string{"1d12h", "0", "-1s", "1.5d", "9223372036854775807ns", "1d9223372036854775807ns"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		d, err := parseDuration(s)
		if err == nil && (d < 0 || d > maxDuration) {
			t.Errorf("%q gives %v", s, d)
		}
		// An in-range value that time.ParseDuration accepts must give the same result.
		if want, goErr := time.ParseDuration(s); goErr == nil && want > 0 && want <= maxDuration && (err != nil || d != want) {
			t.Errorf("parseDuration(%q) = %v, %v; want %v", s, d, err, want)
		}
	})
}
