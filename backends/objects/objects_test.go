package objects_test

import (
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/backends/objects/azblob"
	"github.com/lockrun/lockrun/backends/objects/gcs"
	"github.com/lockrun/lockrun/backends/objects/s3"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

func TestMain(m *testing.M) { testserver.WithoutClouds(m.Run) }

func TestEachVendorsDriverTakesOnlyItsOwnURLs(t *testing.T) {
	drivers := map[string]backends.OpenFunc{"s3://b?region=eu-west-1": s3.Open, "gs://b": gcs.Open, "azblob://a/b": azblob.Open}

	for own, open := range drivers {
		words := map[string]string{"redis://h": "does not support this URL scheme"}
		for url := range drivers {
			words[url] = "does not support this URL scheme"
		}
		words[own] = ""

		backendtest.WrongURLs(t, open, words)
	}
}
