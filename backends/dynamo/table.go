package dynamo

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/cloudauth"
	"github.com/lockrun/lockrun/internal/storekit/backoff"
	"github.com/lockrun/lockrun/internal/storekit/diagnose"
	"github.com/lockrun/lockrun/internal/storekit/httpclient"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

type keyElement struct{ AttributeName, KeyType string }

var keySchema = []keyElement{{"kind", "HASH"}, {"name", "RANGE"}}

// plan returns the body of the CreateTable request.
func (s *Store) plan() object {
	attribute := func(name string) object { return object{"AttributeName": name, "AttributeType": "S"} }
	return object{"TableName": s.target, "BillingMode": "PAY_PER_REQUEST", "AttributeDefinitions": []object{attribute("kind"), attribute("name")},
		"KeySchema": keySchema}
}

// InitPlan implements backends.Initer.
func (s *Store) InitPlan() string {
	text, _ := json.MarshalIndent(s.plan(), "", "  ")
	return "aws dynamodb create-table --region " + s.region + " --cli-input-json '" + string(text) + "'\n"
}

// description is the part of the DescribeTable response that lockrun uses.
type description struct {
	TableStatus            string
	KeySchema              []keyElement
	Replicas               []struct{ RegionName string }
	MultiRegionConsistency string
	ProvisionedThroughput  struct{ WriteCapacityUnits int }
}

func (s *Store) describe(ctx context.Context, expected ...int) (description, *httpclient.Answer, error) {
	var r struct{ Table description }
	a, err := s.ask(ctx, "DescribeTable", object{"TableName": s.target}, &r, expected...)

	return r.Table, a, err
}

// Init implements backends.Initer. It waits until the table is ready for use.
func (s *Store) Init(ctx context.Context) error {
	pauses := backoff.Delays{First: 50 * time.Millisecond, Most: 2 * time.Second}

	for {
		ready, err := s.createIfMissing(ctx)
		if ready || err != nil {
			return err
		}

		if !retry.Sleep(ctx, pauses.Next()) {
			return &backends.Error{Err: errors.New("the table is not ready yet"), Remedy: "run lockrun init again"}
		}
	}
}

func (s *Store) createIfMissing(ctx context.Context) (ready bool, err error) {
	table, a, err := s.describe(ctx, 400)
	if err == nil && hasCode(a, "ResourceNotFoundException") {
		a, err = s.ask(ctx, "CreateTable", s.plan(), new(receipt), 400)
		if err == nil && (a.Status < 300 || hasCode(a, "ResourceInUseException")) {
			return false, nil
		}
	}

	switch {
	case err != nil:
		return false, err
	case hasCode(a, "AccessDeniedException"):
		_, text := a.Reason()
		return false, backends.Permanent(cmp.Or(text, "access is denied"), "allow dynamodb:CreateTable and DescribeTable")
	case a.Status >= 300:
		return false, s.Fail(a)
	case table.TableStatus != "ACTIVE" && table.TableStatus != "UPDATING":
		return false, nil
	case !slices.Equal(table.KeySchema, keySchema):
		return false, backends.Permanent("the table's primary key is not the one that lockrun needs (partition key \"kind\", sort key \"name\")", notOurs)
	}

	return true, nil
}

// Scope implements backends.Scoped. A table name is unique only within an account and region.
func (s *Store) Scope(ctx context.Context) (string, error) {
	account := s.account
	if account == "" {
		_, a, err := s.describe(ctx, 400)
		if err != nil {
			return "", err
		}

		// A job may lack the DescribeTable permission, but the access-denied error contains the ARN
		// too.
		account = "not checked"
		if arn := regexp.MustCompile(`:dynamodb:[^:]*:(\d+):table`).FindSubmatch(a.Body); arn != nil {
			account = string(arn[1])
		}
	}

	return fmt.Sprintf("table %s in %s, account %s, at %s", s.table, s.region, account, cloudauth.Host(s.url)), nil
}

// Doctor implements backends.Doctor.
func (s *Store) Doctor(ctx context.Context) []backends.Check {
	checks := diagnose.CheckWrites(ctx, s, never)
	if !checks[0].OK {
		return checks
	}

	_, err := s.ListFrom(ctx, "k/", "", 1)
	if err == nil {
		err = s.Delete(ctx, "k/~") // no key has this name
	}

	return append(checks, diagnose.Checked(s, "rights", "items can be listed and deleted", err), s.checkTable(ctx))
}

// writeUnitsPerRun is the approximate write capacity that starting and ending one run consumes.
const writeUnitsPerRun = 20

func (s *Store) checkTable(ctx context.Context) backends.Check {
	check := diagnose.Checked(s, "table", "the table's replication settings are safe for locking, and its write capacity is enough for a run", nil)
	table, _, err := s.describe(ctx)

	switch units := table.ProvisionedThroughput.WriteCapacityUnits; {
	case err != nil || table.TableStatus == "":
		check.Cause = "not checked: reading the table's replicas and capacity requires dynamodb:DescribeTable"
	case len(table.Replicas) > 0 && table.MultiRegionConsistency != "STRONG":
		check.Cause = "this is a global table, so several regions can grant the same lease"
		check.Remedy = "set the same region= in the URL on all hosts"
	case units > 0 && units < writeUnitsPerRun:
		check.Cause = fmt.Sprintf("the table is provisioned for %d write units per second, and a run consumes up to %d", units, writeUnitsPerRun)
		check.Remedy = "switch the table to on-demand billing if many jobs start concurrently"
	}

	return check
}
