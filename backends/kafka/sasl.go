package kafka

import (
	"context"
	"regexp"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// mechanisms are those of franz-go, which hash a password as it is, like a broker. The SCRAM of kafka-go applies SASLprep
// first, so a broker refuses a password like "m²". It also builds the tables for that at each start of lockrun.
var mechanisms = map[string]func(login) sasl.Mechanism{
	"PLAIN":         func(l login) sasl.Mechanism { return plain.Auth{User: l.user, Pass: l.password}.AsMechanism() },
	"SCRAM-SHA-256": func(l login) sasl.Mechanism { return scram.Auth{User: l.user, Pass: l.password}.AsSha256Mechanism() },
	"SCRAM-SHA-512": func(l login) sasl.Mechanism { return scram.Auth{User: l.user, Pass: l.password}.AsSha512Mechanism() },
}

// login is a SASL login.
type login struct {
	mechanism, user, password string
}

// prove logs in. say sends a message to the broker and returns the answer.
func (l login) prove(ctx context.Context, say func([]byte) ([]byte, error)) error {
	if l.password == "" { // no broker accepts that, and the password's file may yet be filled
		return badLogin
	}

	exchange, text, err := mechanisms[l.mechanism](l).Authenticate(ctx, "")
	if err != nil {
		return err
	}

	for blame, done := errNotKafka, false; !done; blame = errImpostor { // SCRAM's second answer is the server's proof
		answer, err := say(text)
		if err != nil {
			return err
		}
		if endless(answer) {
			return errNotKafka
		}

		done, text, err = exchange.Challenge(answer)
		if err != nil {
			return blame
		}
	}

	return nil
}

// endless reports whether a server asks for a million iterations or more. Kafka allows 16,384, and hashing knows no timeout.
func endless(challenge []byte) bool {
	return regexp.MustCompile(`,i=\+?\d{7}`).Match(challenge)
}
