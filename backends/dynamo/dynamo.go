// Package dynamo stores documents as items in a DynamoDB table. The part of a document's name
// before the first slash is the partition key, and the rest is the sort key.
package dynamo

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/cloudauth"
	"github.com/lockrun/lockrun/backends/internal/cloudauth/awsauth"
	"github.com/lockrun/lockrun/backends/internal/deleteprobe"
	"github.com/lockrun/lockrun/backends/internal/scheme"
	"github.com/lockrun/lockrun/internal/storekit/backoff"
	"github.com/lockrun/lockrun/internal/storekit/documents"
	"github.com/lockrun/lockrun/internal/storekit/httpclient"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/storekit/secret"
)

// Store is a [backends.Store] that uses a DynamoDB table.
type Store struct {
	httpclient.HTTP
	url, table, region string
	account            string // "" means the account that the credentials belong to
	target             string // the table's name in requests, or its ARN if account is set
	remover            deleteprobe.Remover
}

const example = "dynamodb://table?region=eu-west-1"

// Open returns the store for a dynamodb:// URL. It does not use the network.
func Open(u *backends.URL, o backends.Options) (backends.Store, error) {
	if err := scheme.Check(u, "dynamo"); err != nil {
		return nil, err
	}

	if err := u.Only("region", "endpoint", "account", "ca", "cert", "key", "server_name"); err != nil {
		return nil, err
	}
	if len(u.Hosts) != 1 || u.User != "" || strings.Trim(u.Path, "/") != "" || strings.Contains(u.Hosts[0], ":") {
		return nil, u.Wrong("the URL must name exactly one table", example)
	}

	account := u.Param("account")
	if u.Query["account"] != nil && (len(account) != 12 || strings.Trim(account, "0123456789") != "") {
		return nil, u.Wrong("the account parameter must have twelve digits", "account=123456789012")
	}

	service, err := awsauth.AWS(u, "dynamodb")
	if err != nil {
		return nil, err
	}

	s := &Store{url: service.Endpoint, table: u.Hosts[0], region: service.Region, account: account, target: u.Hosts[0]}
	if account != "" {
		s.target = "arn:" + service.Partition + ":dynamodb:" + s.region + ":" + account + ":table/" + s.table
	}
	s.Login, s.TLS, s.Help = service.Login, service.TLS, s.help
	s.Connections = o.Connections
	s.remover = deleteprobe.Remover{Store: s, Send: s.removeIf, Prefix: "trial/", Never: never}

	return s, nil
}

// never is a version that no item has.
const never = "never"

// Billed implements backends.Metered.
func (s *Store) Billed() bool { return cloudauth.IsVendor(s.url) }

// Name implements backends.Store.
func (s *Store) Name() string { return "dynamodb://" + secret.Mask(s.table) }

const notOurs = "use another table, because this table does not have lockrun's schema"

func (s *Store) help(_ int, code string) string {
	_, code, _ = strings.Cut(code, "#")
	if code == "ResourceNotFoundException" {
		return "check the table name, the region (" + s.region + ") and the AWS account; if this is a new installation, create the table with lockrun init"
	}

	return map[string]string{
		"ExpiredTokenException":       "log in again; temporary credentials in the environment must stay valid for --wait plus the job's run time",
		"ValidationException":         notOurs,
		"AccessDeniedException":       "allow dynamodb:BatchGetItem, PutItem, DeleteItem and Query on this table",
		"UnrecognizedClientException": "check the credentials",
		"InvalidSignatureException":   "check the secret key",
	}[code]
}

type object = map[string]any

type text struct{ S string }

// item is a document in DynamoDB's JSON format.
type item struct {
	Kind    text               `json:"kind"`
	Name    text               `json:"name"`
	Version text               `json:"version"`
	Data    struct{ B []byte } `json:"data"`
}

// item converts i to a document. An item that another program wrote has no version attribute, and
// gets the version "unknown" so that it is not mistaken for a missing document.
func (i item) item() backends.Item {
	return backends.Item{Name: i.Kind.S + "/" + i.Name.S, Version: cmp.Or(i.Version.S, "unknown"), Data: append([]byte{}, i.Data.B...)}
}

// batch is the response to BatchGetItem.
type batch struct {
	Responses map[string][]item
	Undone    map[string]struct{ Keys []any } `json:"UnprocessedKeys"`
}

// page is the response to Query.
type page struct {
	Items []item
	Last  any `json:"LastEvaluatedKey"`
}

// receipt is the response to a write. A success is {}, so receipt has only the fields of errors.
type receipt struct {
	Type                   any `json:"__type"`
	Message, Error, Output any
}

// Ask calls these methods to reject a successful response that has other content.
func (b *batch) HasExpectedFields() bool   { return b.Responses != nil || len(b.Undone) > 0 }
func (p *page) HasExpectedFields() bool    { return p.Items != nil }
func (r *receipt) HasExpectedFields() bool { return *r == receipt{} }

func key(name string) object {
	kind, rest, _ := strings.Cut(name, "/")
	return object{"kind": text{kind}, "name": text{rest}}
}

// ask sends one API request. DynamoDB reports most errors with status 400.
func (s *Store) ask(ctx context.Context, what string, body, into any, expected ...int) (*httpclient.Answer, error) {
	return s.Ask(ctx, "POST", s.url, map[string]string{"Content-Type": "application/x-amz-json-1.0", "X-Amz-Target": "DynamoDB_20120810." + what}, body, into, expected...)
}

func hasCode(a *httpclient.Answer, want string) bool {
	code, _ := a.Reason()
	return strings.HasSuffix(code, want)
}

// Load implements backends.Store.
func (s *Store) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	found, now, err := s.get(ctx, names[:1]) // the first document must be read before the others
	if err == nil && len(names) > 1 {
		var others []backends.Item
		others, _, err = s.get(ctx, slices.Compact(slices.Sorted(slices.Values(names[1:])))) // DynamoDB rejects duplicate keys
		found = append(found, others...)
	}
	return documents.InOrder(names, found), now, err
}

// get reads the named items in batches of at most 100, and retries unprocessed keys with backoff.
func (s *Store) get(ctx context.Context, names []string) (found []backends.Item, now time.Time, err error) {
	var left []any
	for _, name := range names {
		left = append(left, key(name))
	}

	pauses := backoff.Delays{First: 50 * time.Millisecond, Most: time.Second}
	for len(left) > 0 {
		n := min(len(left), 100)
		var r batch
		a, err := s.ask(ctx, "BatchGetItem", object{"RequestItems": object{s.target: object{"Keys": left[:n], "ConsistentRead": true}}}, &r)
		if err != nil {
			return nil, now, err
		}

		now, left = a.Now, left[n:]
		for _, items := range r.Responses { // one entry, keyed by the table's name or ARN
			for _, one := range items {
				found = append(found, one.item())
			}
		}

		for _, undone := range r.Undone {
			left = append(left, undone.Keys...)
			if !retry.Sleep(ctx, pauses.Next()) {
				return nil, now, &backends.Error{Err: httpclient.ErrThrottled, Remedy: "raise the table's read capacity"}
			}
		}
	}

	return found, now, nil
}

// Swap implements backends.Store.
func (s *Store) Swap(ctx context.Context, name, version string, data []byte) (is backends.Item, now time.Time, err error) {
	is = backends.Item{Name: name, Version: rand.Text(), Data: data}
	full := key(name)
	full["version"], full["data"] = text{is.Version}, object{"B": append([]byte{}, data...)}
	body := object{"TableName": s.target, "Item": full, "ConditionExpression": "attribute_not_exists(kind)", "ReturnValuesOnConditionCheckFailure": "ALL_OLD"}
	if version != "" {
		body["ConditionExpression"], body["ExpressionAttributeValues"] = "version = :v", object{":v": text{version}}
	}
	a, err := s.ask(ctx, "PutItem", body, new(receipt), 400)
	if err != nil {
		return is, now, err
	}
	if a.Status < 300 {
		return is, a.Now, nil
	}
	if !hasCode(a, "ConditionalCheckFailedException") {
		return is, a.Now, s.Fail(a)
	}
	var r struct{ Item *item }
	if json.Unmarshal(a.Body, &r) == nil && r.Item != nil {
		return r.Item.item(), a.Now, backends.ErrConflict
	}
	return documents.Conflict(ctx, s, name) // the item is missing, or the server did not return it
}

// List implements backends.Store.
func (s *Store) List(ctx context.Context, prefix string) ([]string, error) {
	return s.ListFrom(ctx, prefix, "", math.MaxInt)
}

// ListFrom implements backends.Pager.
func (s *Store) ListFrom(ctx context.Context, prefix, after string, limit int) (names []string, err error) {
	kind, rest, _ := strings.Cut(prefix, "/")
	condition, values := "kind = :k", object{":k": text{kind}}
	if rest != "" {
		condition, values[":n"] = "kind = :k AND begins_with(#n, :n)", text{rest}
	}
	body := object{"TableName": s.target, "ConsistentRead": true, "KeyConditionExpression": condition, "ExpressionAttributeValues": values,
		"ProjectionExpression": "kind, #n", "ExpressionAttributeNames": object{"#n": "name"}}

	// DynamoDB rejects a start key that is empty or does not match the key condition.
	switch within := strings.HasPrefix(after, prefix); {
	case within && after != kind+"/":
		body["ExclusiveStartKey"] = key(after)
	case !within && after > prefix:
		return nil, nil
	}

	for {
		body["Limit"] = min(limit-len(names), math.MaxInt32)

		var r page
		if _, err := s.ask(ctx, "Query", body, &r); err != nil {
			return nil, err
		}
		for _, one := range r.Items {
			names = append(names, one.item().Name)
		}
		if r.Last == nil || len(names) >= limit {
			return names, nil
		}
		body["ExclusiveStartKey"] = r.Last
	}
}

// Delete implements backends.Store.
func (s *Store) Delete(ctx context.Context, names ...string) error {
	return parallel.Each(len(names), func(i int) error {
		_, err := s.ask(ctx, "DeleteItem", object{"TableName": s.target, "Key": key(names[i])}, new(receipt))
		return err
	})
}

// Remove implements backends.Remover.
func (s *Store) Remove(ctx context.Context, name, version string) error {
	return s.remover.Remove(ctx, name, version)
}

func (s *Store) removeIf(ctx context.Context, name, version string) error {
	body := object{
		"TableName":                 s.target,
		"Key":                       key(name),
		"ConditionExpression":       "attribute_not_exists(kind) OR version = :v",
		"ExpressionAttributeValues": object{":v": text{S: version}},
	}

	a, err := s.ask(ctx, "DeleteItem", body, new(receipt), 400)
	switch {
	case err != nil || a.Status < 300:
		return err
	case hasCode(a, "ConditionalCheckFailedException"):
		return backends.ErrConflict
	}

	return s.Fail(a)
}
