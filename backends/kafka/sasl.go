package kafka

import (
	"context"
	"regexp"
	"strings"

	"github.com/segmentio/kafka-go/sasl"
	"github.com/segmentio/kafka-go/sasl/plain"
	"github.com/segmentio/kafka-go/sasl/scram"
	xdg "github.com/xdg-go/scram"
)

var algorithms = map[string]scram.Algorithm{"SCRAM-SHA-256": scram.SHA256, "SCRAM-SHA-512": scram.SHA512}

// login is a SASL login.
type login struct {
	mechanism, user, password string
}

// prove logs in. say sends a message to the broker and returns the answer.
func (l login) prove(ctx context.Context, say func([]byte) ([]byte, error)) error {
	exchange, text, err := l.start(ctx)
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

		done, text, err = exchange.Next(ctx, answer)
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

func (l login) start(ctx context.Context) (sasl.StateMachine, []byte, error) {
	algorithm := algorithms[l.mechanism]
	if algorithm == nil {
		return plain.Mechanism{Username: l.user, Password: l.password}.Start(ctx)
	}

	if strings.ContainsFunc(l.user+l.password, func(r rune) bool { return r < ' ' || r > '~' }) {
		return l.startVerbatim(algorithm)
	}

	mechanism, err := scram.Mechanism(algorithm, l.user, l.password)
	if err != nil {
		return nil, nil, err
	}

	return mechanism.Start(ctx)
}

// startVerbatim uses the library behind kafka-go's SCRAM, without SASLprep. Brokers hash a password as it is, so they would
// refuse one that SASLprep has changed, like one with "²".
func (l login) startVerbatim(algorithm scram.Algorithm) (sasl.StateMachine, []byte, error) {
	client, err := xdg.HashGeneratorFcn(algorithm.Hash).NewClientUnprepped(l.user, l.password, "")
	if err != nil {
		return nil, nil, err
	}

	exchange := conversation{client.NewConversation()}
	first, err := exchange.Step("")

	return exchange, []byte(first), err
}

type conversation struct{ *xdg.ClientConversation }

func (c conversation) Next(_ context.Context, challenge []byte) (done bool, text []byte, err error) {
	answer, err := c.Step(string(challenge))
	return c.Done(), []byte(answer), err
}
