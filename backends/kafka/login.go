package kafka

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"encoding/base64"
	"hash"
	"strconv"
	"strings"

	"github.com/lockrun/lockrun/backends"
)

// login is a SASL login. kafka-go's SCRAM library would add 0.15 ms to every start of lockrun.
type login struct {
	mechanism, user, password string
}

var hashes = map[string]func() hash.Hash{"SCRAM-SHA-256": sha256.New, "SCRAM-SHA-512": sha512.New}

func loginOf(u *backends.URL) (*login, error) {
	const usage = "kafka://user@host:9092/topic?sasl=plain"
	l := &login{strings.ToUpper(u.Param("sasl")), u.User, u.Password}
	switch {
	case l.user == "" && l.mechanism == "":
		return nil, nil
	case l.user == "":
		return nil, u.Wrong("sasl is given without a user", usage)
	case l.mechanism == "":
		l.mechanism = "SCRAM-SHA-512"
	case l.mechanism != "PLAIN" && hashes[l.mechanism] == nil:
		return nil, u.Wrong("sasl is not plain, scram-sha-256 or scram-sha-512", usage)
	}
	return l, nil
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
