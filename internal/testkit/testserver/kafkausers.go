package testserver

import (
	"context"
	"crypto/pbkdf2"
	"crypto/sha512"
	"errors"

	"github.com/segmentio/kafka-go"
)

// SetPassword changes a user's SCRAM-SHA-512 password. Authenticated connections stay open.
func (b *Kafka) SetPassword(user, password string) {
	b.t.Helper()
	const salt, iterations = "salt", 4096

	salted, _ := pbkdf2.Key(sha512.New, password, []byte(salt), iterations, sha512.Size) // the lengths are valid
	change := kafka.UserScramCredentialsUpsertion{
		Name: user, Mechanism: kafka.ScramMechanismSha512, Iterations: iterations, Salt: []byte(salt), SaltedPassword: salted,
	}

	transport := &kafka.Transport{}
	defer transport.CloseIdleConnections()
	client := &kafka.Client{Addr: kafka.TCP(b.inner), Transport: transport, Timeout: waitTimeout}

	response, err := client.AlterUserScramCredentials(context.Background(),
		&kafka.AlterUserScramCredentialsRequest{Upsertions: []kafka.UserScramCredentialsUpsertion{change}})
	if err == nil {
		for _, result := range response.Results {
			err = errors.Join(err, result.Error)
		}
	}
	if err != nil {
		b.t.Fatalf("changing the password of %s: %v", user, err)
	}
}
