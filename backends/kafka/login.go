package kafka

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"hash"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/lockrun/lockrun/backends"
)

// login is a SASL login. kafka-go's SCRAM library would slow every start of lockrun, on any store.
type login struct {
	mechanism, user, password string
}

var hashes = map[string]func() hash.Hash{"SCRAM-SHA-256": sha256.New, "SCRAM-SHA-512": sha512.New}

// account is the user of the URL.
type account struct {
	user     string
	password func() string
	named    string       // the mechanism of the URL; "": the strongest that works
	worked   atomic.Value // the mechanism of the last login
}

func accountOf(u *backends.URL) (*account, error) {
	const usage = "kafka://user@host:9092/topic?sasl=plain"
	named := strings.ToUpper(u.Param("sasl"))

	switch {
	case named != "" && named != "PLAIN" && hashes[named] == nil:
		return nil, u.Wrong("sasl is not plain, scram-sha-256 or scram-sha-512 (IAM, OAuth and Kerberos are not supported)", usage)
	case u.User == "" && named == "":
		return nil, nil
	case u.User == "":
		return nil, u.Wrong("sasl is given without a user", usage)
	}

	return &account{user: u.User, password: u.CurrentPassword, named: named}, nil
}

// usable returns which of a broker's mechanisms to try, the strongest first. A user may have a password for only one kind of
// SCRAM. PLAIN reveals the password, so it is only for brokers without SCRAM.
func usable(offered []string) (all []string) {
	for _, mechanism := range []string{"SCRAM-SHA-512", "SCRAM-SHA-256"} {
		if slices.Contains(offered, mechanism) {
			all = append(all, mechanism)
		}
	}

	if all == nil && slices.Contains(offered, "PLAIN") {
		return []string{"PLAIN"}
	}

	return all
}

// connect dials a broker and logs in. A broker hangs up after a failed login, so each mechanism needs a connection.
func (l *link) connect(ctx context.Context, broker string) error {
	if l.account == nil {
		return l.openSocket(ctx, broker)
	}

	worked, _ := l.account.worked.Load().(string)
	first := cmp.Or(l.account.named, worked, "SCRAM-SHA-512")
	err := l.connectWith(ctx, broker, first)

	for _, other := range usable(l.mechanisms) {
		refused := errors.Is(err, noMechanism) || errors.Is(err, badLogin)
		if refused && other != first && l.account.named == "" {
			l.hangUp()
			err = l.connectWith(ctx, broker, other)
		}
	}

	return err
}

func (l *link) connectWith(ctx context.Context, broker, mechanism string) error {
	if err := l.openSocket(ctx, broker); err != nil {
		return err
	}

	if err := l.send(ctx, &handshakeRequest{Mechanism: mechanism}); err != nil {
		return err
	}

	attempt := &login{mechanism: mechanism, user: l.account.user, password: l.account.password()}
	err := attempt.prove(func(text string) (string, error) {
		err := l.send(ctx, &loginRequest{Auth: []byte(text)})
		return l.challenge, err
	})
	if err == nil {
		l.account.worked.Store(mechanism)
	}

	return l.explain(ctx, err)
}

// prove logs in. say sends a message to the broker and returns the answer.
func (l *login) prove(say func(string) (string, error)) error {
	if l.mechanism == "PLAIN" {
		_, err := say("\x00" + l.user + "\x00" + l.password)
		return err
	}
	return l.scram(rand.Text(), say)
}

// scram implements RFC 5802, without SASLprep.
func (l *login) scram(nonce string, say func(string) (string, error)) error {
	h := hashes[l.mechanism]
	sign := func(key []byte, text string) []byte {
		m := hmac.New(h, key)
		m.Write([]byte(text))
		return m.Sum(nil)
	}
	bare := "n=" + strings.NewReplacer("=", "=3D", ",", "=2C").Replace(l.user) + ",r=" + nonce
	first, err := say("n,," + bare)
	if err != nil {
		return err
	}
	field := map[string]string{}
	for f := range strings.SplitSeq(first, ",") {
		name, value, _ := strings.Cut(f, "=")
		field[name] = value
	}
	salt, _ := base64.StdEncoding.DecodeString(field["s"])
	rounds, _ := strconv.Atoi(field["i"])
	if !strings.HasPrefix(field["r"], nonce) || rounds < 1 || rounds > 1<<20 {
		return errNotKafka
	}
	salted, err := pbkdf2.Key(h, l.password, salt, rounds, h().Size())
	if err != nil {
		return err
	}
	last := "c=biws,r=" + field["r"]
	all := bare + "," + first + "," + last
	client := sign(salted, "Client Key")
	stored := h()
	stored.Write(client)
	proof := sign(stored.Sum(nil), all)
	subtle.XORBytes(proof, proof, client)
	final, err := say(last + ",p=" + base64.StdEncoding.EncodeToString(proof))
	if err == nil && final != "v="+base64.StdEncoding.EncodeToString(sign(sign(salted, "Server Key"), all)) {
		return errImpostor
	}
	return err
}
