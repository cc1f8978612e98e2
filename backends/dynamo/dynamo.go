// Package dynamo keeps documents as items of a DynamoDB table. A name's first part is the partition key, the rest the sort key.
package dynamo

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cloudauth"
)

// Store is a backends.Store.
type Store struct {
	backends.HTTP
	url, table, region string
}

const example = "dynamodb://table?region=eu-west-1"

// Open does not use the network.
func Open(u *backends.URL, _ backends.Options) (backends.Store, error) {
	if err := u.Only("region", "endpoint"); err != nil {
		return nil, err
	}
	if len(u.Hosts) != 1 || u.User != "" || strings.Trim(u.Path, "/") != "" || strings.Contains(u.Hosts[0], ":") {
		return nil, u.Wrong("it does not name one table", example)
	}
	endpoint, region, err := cloudauth.AWSEndpoint(u, "dynamodb")
	if err != nil {
		return nil, err
	}
	s := &Store{table: u.Hosts[0], region: region, url: endpoint}
	s.Sign, s.Help = cloudauth.AWS("dynamodb", s.region), s.help
	return s, nil
}

func (s *Store) Name() string { return "dynamodb://" + s.table }

const notOurs = "name another table, since this one is not lockrun's"

func (s *Store) help(_ int, code string) string {
	_, code, _ = strings.Cut(code, "#")
	return map[string]string{
		"ResourceNotFoundException":   "check table and region in the URL, or run lockrun init",
		"ValidationException":         notOurs,
		"AccessDeniedException":       "allow dynamodb:BatchGetItem, PutItem, DeleteItem and Query on this table",
		"UnrecognizedClientException": "check the credentials",
		"InvalidSignatureException":   "check the secret key",
	}[code]
}

type object = map[string]any

type text struct{ S string }

// item is a document as DynamoDB has it.
type item struct {
	Kind    text               `json:"kind"`
	Name    text               `json:"name"`
	Version text               `json:"version"`
	Data    struct{ B []byte } `json:"data"`
}

// item makes sure that a foreign item, which lacks our attributes, does not look like a missing one.
func (i item) item() backends.Item {
	return backends.Item{Name: i.Kind.S + "/" + i.Name.S, Version: cmp.Or(i.Version.S, "unknown"), Data: append([]byte{}, i.Data.B...)}
}

func key(name string) object {
	kind, rest, _ := strings.Cut(name, "/")
	return object{"kind": text{kind}, "name": text{rest}}
}

// ask sends one request. DynamoDB answers most refusals with status 400.
func (s *Store) ask(ctx context.Context, what string, body, into any, expected ...int) (*backends.Answer, error) {
	return s.Ask(ctx, "POST", s.url, map[string]string{"Content-Type": "application/x-amz-json-1.0", "X-Amz-Target": "DynamoDB_20120810." + what}, body, into, expected...)
}

func (s *Store) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	found, now, err := s.get(ctx, names[:1]) // which has to be read before the others
	if err == nil && len(names) > 1 {
		var others []backends.Item
		others, _, err = s.get(ctx, slices.Compact(slices.Sorted(slices.Values(names[1:])))) // a name that comes twice is refused
		found = append(found, others...)
	}
	return backends.InOrder(names, found), now, err
}

// get asks for at most 100 items at once, and asks again for those that the server left out.
func (s *Store) get(ctx context.Context, names []string) (found []backends.Item, now time.Time, err error) {
	var left []any
	for _, name := range names {
		left = append(left, key(name))
	}
	for len(left) > 0 {
		n := min(len(left), 100)
		var r struct {
			Responses map[string][]item
			Undone    map[string]struct{ Keys []any } `json:"UnprocessedKeys"`
		}
		a, err := s.ask(ctx, "BatchGetItem", object{"RequestItems": object{s.table: object{"Keys": left[:n], "ConsistentRead": true}}}, &r)
		if err != nil {
			return nil, now, err
		}
		if now.IsZero() {
			now = a.Now
		}
		for _, one := range r.Responses[s.table] {
			found = append(found, one.item())
		}
		left = append(left[n:], r.Undone[s.table].Keys...)
	}
	return found, now, nil
}

func (s *Store) Swap(ctx context.Context, name, version string, data []byte) (is backends.Item, now time.Time, err error) {
	is = backends.Item{Name: name, Version: rand.Text(), Data: data}
	full := key(name)
	full["version"], full["data"] = text{is.Version}, object{"B": append([]byte{}, data...)}
	body := object{"TableName": s.table, "Item": full, "ConditionExpression": "attribute_not_exists(kind)", "ReturnValuesOnConditionCheckFailure": "ALL_OLD"}
	if version != "" {
		body["ConditionExpression"], body["ExpressionAttributeValues"] = "version = :v", object{":v": text{version}}
	}
	a, err := s.ask(ctx, "PutItem", body, new(any), 400)
	if err != nil {
		return is, now, err
	}
	if a.Status < 300 {
		return is, a.Now, nil
	}
	if code, _ := a.Reason(); !strings.HasSuffix(code, "ConditionalCheckFailedException") {
		return is, a.Now, s.Fail(a)
	}
	var r struct{ Item *item }
	if json.Unmarshal(a.Body, &r) == nil && r.Item != nil {
		return r.Item.item(), a.Now, backends.ErrConflict
	}
	return backends.Conflict(ctx, s, name) // there is no item, or the server does not send it along
}

func (s *Store) List(ctx context.Context, prefix string) (names []string, err error) {
	kind, rest, _ := strings.Cut(prefix, "/")
	condition, values := "kind = :k", object{":k": text{kind}}
	if rest != "" {
		condition, values[":n"] = "kind = :k AND begins_with(#n, :n)", text{rest}
	}
	body := object{"TableName": s.table, "ConsistentRead": true, "KeyConditionExpression": condition, "ExpressionAttributeValues": values,
		"ProjectionExpression": "kind, #n", "ExpressionAttributeNames": object{"#n": "name"}}
	for {
		var r struct {
			Items []item
			Last  any `json:"LastEvaluatedKey"`
		}
		if _, err := s.ask(ctx, "Query", body, &r); err != nil {
			return nil, err
		}
		for _, one := range r.Items {
			names = append(names, one.item().Name)
		}
		if r.Last == nil {
			return names, nil
		}
		body["ExclusiveStartKey"] = r.Last
	}
}

func (s *Store) Delete(ctx context.Context, names ...string) error {
	return backends.Each(len(names), func(i int) error {
		_, err := s.ask(ctx, "DeleteItem", object{"TableName": s.table, "Key": key(names[i])}, new(any))
		return err
	})
}

// Doctor implements backends.Doctor.
func (s *Store) Doctor(ctx context.Context) []backends.Check {
	return backends.CheckWrites(ctx, s, "never")
}

type keyElement struct{ AttributeName, KeyType string }

var keySchema = []keyElement{{"kind", "HASH"}, {"name", "RANGE"}}

// plan describes the table, with on-demand billing.
func (s *Store) plan() object {
	attribute := func(name string) object { return object{"AttributeName": name, "AttributeType": "S"} }
	return object{"TableName": s.table, "BillingMode": "PAY_PER_REQUEST", "AttributeDefinitions": []object{attribute("kind"), attribute("name")},
		"KeySchema": keySchema}
}

// InitPlan implements backends.Initer.
func (s *Store) InitPlan() string {
	text, _ := json.MarshalIndent(s.plan(), "", "  ")
	return "aws dynamodb create-table --region " + s.region + " --cli-input-json '" + string(text) + "'\n"
}

// Init implements backends.Initer. It returns when the table can be used.
func (s *Store) Init(ctx context.Context) error {
	a, err := s.ask(ctx, "CreateTable", s.plan(), new(any), 400)
	if err != nil {
		return err
	}
	if code, _ := a.Reason(); a.Status == 400 && !strings.HasSuffix(code, "ResourceInUseException") { // else it exists
		return s.Fail(a)
	}
	for {
		var r struct {
			Table struct {
				TableStatus string
				KeySchema   []keyElement
			}
		}
		if _, err := s.ask(ctx, "DescribeTable", object{"TableName": s.table}, &r); err != nil {
			return err
		}
		if r.Table.TableStatus == "ACTIVE" {
			if !slices.Equal(r.Table.KeySchema, keySchema) {
				return backends.Permanent("the table's keys are not kind and name", notOurs)
			}
			return nil
		}
		if !backends.Sleep(ctx, 200*time.Millisecond) {
			return ctx.Err()
		}
	}
}
