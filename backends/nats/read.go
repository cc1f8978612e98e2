package nats

import (
	"errors"
	"sync"

	"github.com/lockrun/lockrun/backends"
)

// maxEagerNames is the largest Load that queries the stream's index concurrently with each read.
// That would double the requests of a large report, which therefore queries the index only for the
// documents that seem absent.
const maxEagerNames = 16

// lastMessage returns a subject's last message, whose sequence number is 0 if there is none.
//
// The server also responds with "no message found" if it fails to read its disk. lastMessage
// therefore confirms an absence with the stream's index of subjects, which is kept in memory. If
// eager is set, it sends both requests concurrently to save a round trip.
func (l link) lastMessage(subject string, eager bool) (reply, error) {
	// The responses also disagree if another client creates or deletes the document between them.
	for range 4 {
		index := sync.OnceValues(func() (reply, error) { return l.index(subject, 0) })
		if eager {
			go index()
		}

		r, err := l.callAPI("STREAM.MSG.GET", object{"last_by_subj": subject})
		if err != nil || r.Message.Seq > 0 {
			return r, err
		}

		if info, err := index(); err != nil || len(info.State.Subjects) == 0 {
			return r, err
		}
	}

	return reply{}, unreadable()
}

func unreadable() error {
	return &backends.Error{Err: refusal{errors.New("the server cannot read a stored document")},
		Remedy: "check the server's log, disk and limit on open files"}
}
