package kafka

import (
	"sync"

	"github.com/segmentio/kafka-go/protocol"
)

// These are the requests and answers that lockrun uses, in one version each, which Kafka 2.1 to 4 know. Asking a broker for its
// own versions would cost another exchange. kafka-go has them all, but prepares them at every start of lockrun, for any store.

var register = sync.OnceFunc(func() {
	protocol.Register(&produceRequest{}, &produceAnswer{})
	protocol.Register(&fetchRequest{}, &fetchAnswer{})
	protocol.Register(&offsetsRequest{}, &offsetsAnswer{})
	protocol.Register(&metadataRequest{}, &metadataAnswer{})
	protocol.Register(&configsRequest{}, &configsAnswer{})
	protocol.Register(&createRequest{}, &createAnswer{})
	protocol.Register(&handshakeRequest{}, &handshakeAnswer{})
	protocol.Register(&loginRequest{}, &loginAnswer{})
})

func (*produceRequest) ApiKey() protocol.ApiKey   { return protocol.Produce }
func (*produceAnswer) ApiKey() protocol.ApiKey    { return protocol.Produce }
func (*fetchRequest) ApiKey() protocol.ApiKey     { return protocol.Fetch }
func (*fetchAnswer) ApiKey() protocol.ApiKey      { return protocol.Fetch }
func (*offsetsRequest) ApiKey() protocol.ApiKey   { return protocol.ListOffsets }
func (*offsetsAnswer) ApiKey() protocol.ApiKey    { return protocol.ListOffsets }
func (*metadataRequest) ApiKey() protocol.ApiKey  { return protocol.Metadata }
func (*metadataAnswer) ApiKey() protocol.ApiKey   { return protocol.Metadata }
func (*configsRequest) ApiKey() protocol.ApiKey   { return protocol.DescribeConfigs }
func (*configsAnswer) ApiKey() protocol.ApiKey    { return protocol.DescribeConfigs }
func (*createRequest) ApiKey() protocol.ApiKey    { return protocol.CreateTopics }
func (*createAnswer) ApiKey() protocol.ApiKey     { return protocol.CreateTopics }
func (*handshakeRequest) ApiKey() protocol.ApiKey { return protocol.SaslHandshake }
func (*handshakeAnswer) ApiKey() protocol.ApiKey  { return protocol.SaslHandshake }
func (*loginRequest) ApiKey() protocol.ApiKey     { return protocol.SaslAuthenticate }
func (*loginAnswer) ApiKey() protocol.ApiKey      { return protocol.SaslAuthenticate }

type topicOf[P any] struct {
	Topic      string `kafka:"min=v0,max=v10"`
	Partitions []P    `kafka:"min=v0,max=v10"`
}

// inTopic is a request about our partition.
func inTopic[P any](topic string, p P) []topicOf[P] {
	return []topicOf[P]{{Topic: topic, Partitions: []P{p}}}
}

type produceRequest struct {
	Transaction string              `kafka:"min=v7,max=v7,nullable"`
	Acks        int16               `kafka:"min=v7,max=v7"`
	Timeout     int32               `kafka:"min=v7,max=v7"`
	Topics      []topicOf[produced] `kafka:"min=v7,max=v7"`
}

type produced struct {
	Partition int32              `kafka:"min=v7,max=v7"`
	Records   protocol.RecordSet `kafka:"min=v7,max=v7"`
}

type produceAnswer struct {
	Topics []topicOf[struct {
		Partition           int32 `kafka:"min=v7,max=v7"`
		Code                int16 `kafka:"min=v7,max=v7"`
		Offset, Time, Start int64 `kafka:"min=v7,max=v7"`
	}] `kafka:"min=v7,max=v7"`
}

// fetchRequest has the first version that may read a topic with zstd.
type fetchRequest struct {
	Replica, MaxWait, MinBytes, MaxBytes int32             `kafka:"min=v10,max=v10"`
	Isolation                            int8              `kafka:"min=v10,max=v10"`
	Session, SessionEpoch                int32             `kafka:"min=v10,max=v10"`
	Topics                               []topicOf[wanted] `kafka:"min=v10,max=v10"`
	Forgotten                            []topicOf[int32]  `kafka:"min=v10,max=v10"`
}

type wanted struct {
	Partition, LeaderEpoch int32 `kafka:"min=v10,max=v10"`
	Offset, Start          int64 `kafka:"min=v10,max=v10"`
	MaxBytes               int32 `kafka:"min=v10,max=v10"`
}

type fetchAnswer struct {
	Throttle int32 `kafka:"min=v10,max=v10"`
	Code     int16 `kafka:"min=v10,max=v10"`
	Session  int32 `kafka:"min=v10,max=v10"`
	Topics   []topicOf[struct {
		Partition          int32 `kafka:"min=v10,max=v10"`
		Code               int16 `kafka:"min=v10,max=v10"`
		End, Stable, Start int64 `kafka:"min=v10,max=v10"`
		Aborted            []struct {
			Producer, Offset int64 `kafka:"min=v10,max=v10"`
		} `kafka:"min=v10,max=v10"`
		Records []byte `kafka:"min=v10,max=v10"`
	}] `kafka:"min=v10,max=v10"`
}

type offsetsRequest struct {
	Replica int32           `kafka:"min=v1,max=v1"`
	Topics  []topicOf[edge] `kafka:"min=v1,max=v1"`
}

type edge struct {
	Partition int32 `kafka:"min=v1,max=v1"`
	Time      int64 `kafka:"min=v1,max=v1"`
}

type offsetsAnswer struct {
	Topics []topicOf[struct {
		Partition    int32 `kafka:"min=v1,max=v1"`
		Code         int16 `kafka:"min=v1,max=v1"`
		Time, Offset int64 `kafka:"min=v1,max=v1"`
	}] `kafka:"min=v1,max=v1"`
}

type metadataRequest struct {
	Topics []string `kafka:"min=v4,max=v4,nullable"`
	Create bool     `kafka:"min=v4,max=v4"`
}

type metadataAnswer struct {
	Throttle int32 `kafka:"min=v4,max=v4"`
	Brokers  []struct {
		ID   int32  `kafka:"min=v4,max=v4"`
		Host string `kafka:"min=v4,max=v4"`
		Port int32  `kafka:"min=v4,max=v4"`
		Rack string `kafka:"min=v4,max=v4,nullable"`
	} `kafka:"min=v4,max=v4"`
	Cluster    string `kafka:"min=v4,max=v4,nullable"`
	Controller int32  `kafka:"min=v4,max=v4"`
	Topics     []struct {
		Code       int16        `kafka:"min=v4,max=v4"`
		Name       string       `kafka:"min=v4,max=v4"`
		Internal   bool         `kafka:"min=v4,max=v4"`
		Partitions []replicated `kafka:"min=v4,max=v4"`
	} `kafka:"min=v4,max=v4"`
}

type replicated struct {
	Code             int16   `kafka:"min=v4,max=v4"`
	Index, Leader    int32   `kafka:"min=v4,max=v4"`
	Replicas, InSync []int32 `kafka:"min=v4,max=v4"`
}

type configsRequest struct {
	Resources []resource `kafka:"min=v1,max=v1"`
	Synonyms  bool       `kafka:"min=v1,max=v1"`
}

type resource struct {
	Type  int8     `kafka:"min=v1,max=v1"`
	Name  string   `kafka:"min=v1,max=v1"`
	Names []string `kafka:"min=v1,max=v1,nullable"`
}

type configsAnswer struct {
	Throttle  int32 `kafka:"min=v1,max=v1"`
	Resources []struct {
		Code    int16  `kafka:"min=v1,max=v1"`
		Message string `kafka:"min=v1,max=v1,nullable"`
		Type    int8   `kafka:"min=v1,max=v1"`
		Name    string `kafka:"min=v1,max=v1"`
		Entries []struct {
			Name      string `kafka:"min=v1,max=v1"`
			Value     string `kafka:"min=v1,max=v1,nullable"`
			ReadOnly  bool   `kafka:"min=v1,max=v1"`
			Source    int8   `kafka:"min=v1,max=v1"`
			Sensitive bool   `kafka:"min=v1,max=v1"`
			Synonyms  []struct {
				Name   string `kafka:"min=v1,max=v1"`
				Value  string `kafka:"min=v1,max=v1,nullable"`
				Source int8   `kafka:"min=v1,max=v1"`
			} `kafka:"min=v1,max=v1"`
		} `kafka:"min=v1,max=v1"`
	} `kafka:"min=v1,max=v1"`
}

type createRequest struct {
	Topics   []newTopic `kafka:"min=v2,max=v2"`
	Timeout  int32      `kafka:"min=v2,max=v2"`
	Validate bool       `kafka:"min=v2,max=v2"`
}

type newTopic struct {
	Name        string `kafka:"min=v2,max=v2"`
	Partitions  int32  `kafka:"min=v2,max=v2"`
	Replicas    int16  `kafka:"min=v2,max=v2"`
	Assignments []struct {
		Partition int32   `kafka:"min=v2,max=v2"`
		Brokers   []int32 `kafka:"min=v2,max=v2"`
	} `kafka:"min=v2,max=v2"`
	Settings []setting `kafka:"min=v2,max=v2"`
}

type setting struct {
	Name  string `kafka:"min=v2,max=v2"`
	Value string `kafka:"min=v2,max=v2,nullable"`
}

type createAnswer struct {
	Throttle int32 `kafka:"min=v2,max=v2"`
	Topics   []struct {
		Name    string `kafka:"min=v2,max=v2"`
		Code    int16  `kafka:"min=v2,max=v2"`
		Message string `kafka:"min=v2,max=v2,nullable"`
	} `kafka:"min=v2,max=v2"`
}

type handshakeRequest struct {
	Mechanism string `kafka:"min=v1,max=v1"`
}

type handshakeAnswer struct {
	Code       int16    `kafka:"min=v1,max=v1"`
	Mechanisms []string `kafka:"min=v1,max=v1"`
}

type loginRequest struct {
	Auth []byte `kafka:"min=v0,max=v0"`
}

type loginAnswer struct {
	Code    int16  `kafka:"min=v0,max=v0"`
	Message string `kafka:"min=v0,max=v0,nullable"`
	Auth    []byte `kafka:"min=v0,max=v0"`
}
