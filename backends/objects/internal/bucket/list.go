package bucket

import (
	"context"
	"encoding/json"
	"encoding/xml"
	"math"
	"strings"

	"github.com/lockrun/lockrun/backends/internal/listing"
	"github.com/lockrun/lockrun/internal/storekit/httpclient"
)

// maxPage is the largest page size that all three vendors support.
const maxPage = 1000

// page holds the parameters of one list request.
type page struct {
	prefix string
	start  string // where to start; some servers return earlier names anyway
	token  string // continuation token from the previous page
	size   int
}

// List implements backends.Store.
func (s *Store) List(ctx context.Context, prefix string) ([]string, error) {
	return s.scan(ctx, prefix, "", math.MaxInt)
}

// ListFrom implements backends.Pager.
func (s *Store) ListFrom(ctx context.Context, prefix, after string, limit int) ([]string, error) {
	return listing.Pager{Scan: s.scan, Misplaced: s.misplaced}.ListFrom(ctx, prefix, after, limit)
}

// misplaced implements listing.Pager.Misplaced. Servers with real directories, such as SeaweedFS
// and Azure Data Lake, list a/x before a-b.
func (s *Store) misplaced(_ context.Context, prefix, after, last string) ([]string, error) {
	if s.vendor && s.dialect != &azure {
		return nil, nil
	}

	return append(listing.Siblings(prefix, after, "-", "/"), listing.Siblings(prefix, last, "/", "-")...), nil
}

// scan reads pages until it has at least limit names that are greater than after.
func (s *Store) scan(ctx context.Context, prefix, after string, limit int) (names []string, err error) {
	p := page{prefix: s.prefix + prefix, size: min(limit, maxPage-1) + 1} // Google and Azure also return p.start itself
	if after != "" {
		p.start = s.prefix + after
	}

	// SeaweedFS omits names if a listing with the prefix s/a resumes inside the directory s/a/, so
	// widen the prefix to s/ on S3-compatible servers.
	dir := prefix[:strings.LastIndex(prefix, "/")+1]
	widen := s.dialect == &s3 && !s.vendor && dir != prefix

	for {
		if widen && p.start != "" {
			p.prefix = s.prefix + dir
		}

		a, err := s.send(ctx, s.list(s, p), 400)
		switch {
		case err != nil:
			return nil, err
		case a.Status == 400 && p.start != "": // some Azure clouds reject startFrom
			p.prefix, p.start, widen = s.prefix+prefix, "", false
			continue
		case a.Status == 400:
			return nil, s.Fail(a)
		}

		objects, next, err := s.parseListing(a)
		if err != nil {
			return nil, err
		}
		for _, object := range objects {
			name := strings.TrimPrefix(object, s.prefix)
			if name > after && !strings.HasPrefix(name, prefix) {
				return names, nil
			}
			if name > after && !strings.HasSuffix(name, "/") { // skip the directory placeholders that web consoles create
				names = append(names, name)
			}
		}

		if next == "" || len(names) >= limit {
			return names, nil
		}

		p.token, p.size = next, maxPage
		if widen && p.start == "" && len(objects) > 0 {
			p.token, p.start = "", objects[len(objects)-1]
		}
	}
}

func (s *Store) parseListing(a *httpclient.Answer) (objects []string, next string, err error) {
	var answer struct {
		XMLName xml.Name `json:"-"`

		Items []struct { // Google, Azure
			Name string
			Type string `json:"-" xml:"Properties>ResourceType"`
		} `json:"items" xml:"Blobs>Blob"`
		Next string `json:"nextPageToken" xml:"NextMarker"`

		Keys  []string `json:"-" xml:"Contents>Key"` // Amazon
		Token string   `json:"-" xml:"NextContinuationToken"`
	}

	decode := xml.Unmarshal
	if s.dialect == &gcs { // an empty listing is {}
		decode = json.Unmarshal
	}
	err = decode(a.Body, &answer)
	root := answer.XMLName.Local // ListBucketResult on S3, but compatible servers vary
	if isListing := s.dialect == &gcs || strings.Contains(root, "List") || root == "EnumerationResults"; err != nil || !isListing {
		return nil, "", unexpected(a, "no valid listing")
	}

	objects = answer.Keys
	for _, item := range answer.Items {
		if item.Type != "directory" {
			objects = append(objects, item.Name)
		}
	}

	return objects, answer.Next + answer.Token, nil
}

// listOne lists one object. It tests access to the bucket using only permissions that jobs need
// anyway.
func (s *Store) listOne(ctx context.Context, expected ...int) (*httpclient.Answer, error) {
	a, err := s.send(ctx, s.list(s, page{prefix: s.prefix + "k/", size: 1}), expected...)
	if err == nil && a.Status < 300 {
		_, _, err = s.parseListing(a)
	}
	return a, err
}
