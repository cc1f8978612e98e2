package etcd

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/poll"
	"github.com/lockrun/lockrun/internal/storekit/neterror"
)

// Watch implements backends.Watcher.
func (s *Store) Watch(ctx context.Context, name, version string) error {
	_, err := s.Next(ctx, name, version)
	return err
}

// Next implements backends.Notifier.
func (s *Store) Next(ctx context.Context, name, version string) (item backends.Item, err error) {
	err = s.watches.Do(ctx, func() error {
		item, err = s.next(ctx, name, version)
		return err
	})

	return item, err
}

// next waits for the document to change. If the watch fails, next reads the document, which
// switches to another member or reauthenticates as needed, and then watches once more.
func (s *Store) next(ctx context.Context, name, version string) (backends.Item, error) {
	if s.reached.Load() {
		item, err := s.follow(ctx, name, version)
		if err == nil || ctx.Err() != nil {
			return item, err
		}
	}

	item, err := poll.Load(ctx, s.timeout, s, name)
	if err != nil || item.Version != version {
		return item, err
	}

	return s.follow(ctx, name, version)
}

// watchResponse is one message of a watch stream.
type watchResponse struct {
	Result struct {
		Created, Canceled bool
		Reason            string `json:"cancel_reason"`
		Events            []struct {
			Type string
			KV   keyValue
		}
	}
}

// follow watches the document on a dedicated connection. It reads the document after the server has
// confirmed the watch, so that no earlier change is missed.
func (s *Store) follow(ctx context.Context, name, version string) (backends.Item, error) {
	none := backends.Item{Name: name}

	request, err := json.Marshal(object{"create_request": object{"key": []byte(s.prefix + name)}})
	if err != nil {
		return none, err
	}

	body, err := s.Stream(ctx, "POST", s.url()+"/v3/watch", nil, request)
	if err != nil {
		return none, err
	}
	defer body.Close()

	for reports := json.NewDecoder(body); ; {
		var r watchResponse
		if err := reports.Decode(&r); err != nil {
			return none, neterror.Unreachable(ctx, s.url(), err)
		}

		switch events := r.Result.Events; {
		case len(events) > 0 && events[len(events)-1].Type == "DELETE":
			return none, nil
		case len(events) > 0:
			return s.item(events[len(events)-1].KV), nil
		case r.Result.Canceled:
			return none, &backends.Error{Err: errors.New("the server cancelled the watch: " + r.Result.Reason), Remedy: "check the server's log"}
		case r.Result.Created:
			item, err := poll.Load(ctx, s.timeout, s, name)
			if err != nil || item.Version != version {
				return item, err
			}
		}
	}
}
