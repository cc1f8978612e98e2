package kafka

import (
	"testing"

	xdg "github.com/xdg-go/scram"
)

// scramServer returns the server side of a SCRAM exchange. Like Kafka's ScramFormatter, it hashes
// the password without SASLprep. forge may alter the responses.
func scramServer(password string, iterations int, forge func(string) string) func([]byte) ([]byte, error) {
	server, _ := xdg.SHA256.NewServer(func(user string) (xdg.StoredCredentials, error) {
		client, err := xdg.SHA256.NewClientUnprepped(user, password, "")
		stored := client.GetStoredCredentials(xdg.KeyFactors{Salt: "salt", Iters: 4096})
		stored.Iters = iterations

		return stored, err
	})
	exchange := server.NewConversation()

	return func(text []byte) ([]byte, error) {
		response, err := exchange.Step(string(text))
		return []byte(forge(response)), err
	}
}

func TestScram(t *testing.T) {
	honest := func(response string) string { return response }
	impostor := func(response string) string {
		if response[0] == 'v' {
			return "v=AAAA"
		}
		return response
	}

	for _, c := range []struct {
		password   string
		iterations int
		forge      func(string) string
		want       error
	}{
		{"pencil", 4096, honest, nil},
		{"m²\u00a0🔑", 4096, honest, nil},
		{"pencil", 4096, impostor, errImpostor},
		{"m²", 4096, impostor, errImpostor},
		{"", 4096, honest, badLogin},
		{"pencil", 1 << 30, honest, errNotKafka},
	} {
		l := login{mechanism: "SCRAM-SHA-256", user: "user", password: c.password}
		if err := l.authenticate(t.Context(), scramServer(c.password, c.iterations, c.forge)); err != c.want {
			t.Errorf("with %q: %v, want %v", c.password, err, c.want)
		}
	}
}

func TestEmptyResponses(t *testing.T) {
	for _, a := range []any{&produceResponse{}, &fetchResponse{}, &offsetsResponse{}, &metadataResponse{},
		&configsResponse{}, &createResponse{}} {
		if err := new(link).read(a); err != errEmpty {
			t.Errorf("%T: %v", a, err)
		}
	}
}
