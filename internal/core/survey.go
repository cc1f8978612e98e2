package core

import (
	"context"
	"iter"

	"github.com/lockrun/lockrun/backends"
)

// Surveyor is a backends.Surveyor whose Survey method also takes [SurveyOptions].
type Surveyor interface {
	Survey(ctx context.Context, s backends.Selection, o SurveyOptions) iter.Seq2[*backends.Entry, error]
	Records(ctx context.Context, q backends.Query, s backends.Selection) iter.Seq2[backends.Record, error]
}

// SurveyOptions are the settings of a survey that only lockrun's own code uses. A new setting
// belongs here, because a field of backends.Selection can never be removed.
type SurveyOptions struct {
	// Polling indicates that the survey will be repeated. The backend may then cache the documents
	// that it reads, and fetch only the changed ones next time.
	Polling bool

	// Unresolved also reads each key's unresolved runs. This can
	// cost an additional request to the store, so a run's own surveys do not set it.
	Unresolved bool
}
