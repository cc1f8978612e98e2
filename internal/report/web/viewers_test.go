package web

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestUnidentifiedUserSeesNoOutput(t *testing.T) {
	history := func(viewers Viewers) string {
		o := optionsFor(newShop(morning))
		o.Viewers = viewers

		w := httptest.NewRecorder() // the request comes from no socket
		New(t.Context(), o).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/api/history", nil))
		return w.Body.String()
	}

	const output = `"output":"`
	all, restricted := history(nil), history(Viewers{"0"})
	if !strings.Contains(all, output) || strings.Contains(restricted, output) {
		t.Errorf("%d records have output, and %d for an unidentified user", strings.Count(all, output), strings.Count(restricted, output))
	}
	if got, want := strings.Count(restricted, "\n"), strings.Count(all, "\n"); got != want {
		t.Errorf("an unidentified user gets %d records, want %d", got, want)
	}
}
