package kafka

import (
	"context"
	"regexp"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// mechanisms maps SASL mechanism names to franz-go's implementations, which hash the password
// unmodified, as brokers do. kafka-go's SCRAM applies SASLprep first, so a broker would reject a
// password such as "m²". It would also build the SASLprep tables at every startup.
var mechanisms = map[string]func(login) sasl.Mechanism{
	"PLAIN":         func(l login) sasl.Mechanism { return plain.Auth{User: l.user, Pass: l.password}.AsMechanism() },
	"SCRAM-SHA-256": func(l login) sasl.Mechanism { return scram.Auth{User: l.user, Pass: l.password}.AsSha256Mechanism() },
	"SCRAM-SHA-512": func(l login) sasl.Mechanism { return scram.Auth{User: l.user, Pass: l.password}.AsSha512Mechanism() },
}

type login struct {
	mechanism, user, password string
}

// authenticate runs the SASL exchange. send sends one message to the broker and returns the
// response.
func (l login) authenticate(ctx context.Context, send func([]byte) ([]byte, error)) error {
	if l.password == "" { // no broker accepts this, but the password file may be filled in later
		return badLogin
	}

	exchange, text, err := mechanisms[l.mechanism](l).Authenticate(ctx, "")
	if err != nil {
		return err
	}

	// SCRAM's second response proves the server's identity, so an invalid one suggests an impostor.
	for blame, done := errNotKafka, false; !done; blame = errImpostor {
		answer, err := send(text)
		if err != nil {
			return err
		}
		if tooManyIterations(answer) {
			return errNotKafka
		}

		done, text, err = exchange.Challenge(answer)
		if err != nil {
			return blame
		}
	}

	return nil
}

// tooManyIterations reports whether a SCRAM challenge demands a million iterations or more. Kafka
// allows at most 16,384, and the hashing cannot be cancelled.
func tooManyIterations(challenge []byte) bool {
	return regexp.MustCompile(`,i=\+?\d{7}`).Match(challenge)
}
