package kafka

import "github.com/segmentio/kafka-go/protocol"

// This file defines the requests that lockrun sends and their responses. Each request uses one
// fixed version that Kafka 2.1 to 4 support, because negotiating versions would cost another round
// trip.
//
// kafka-go has a package for each request, but those packages initialize all their versions at
// program startup, whichever store is used. Its codec works without them, and needs no
// registration.

func (produceRequest) api() api   { return api{protocol.Produce, 7, new(produceResponse)} }
func (fetchRequest) api() api     { return api{protocol.Fetch, 10, new(fetchResponse)} } // the first version that supports zstd
func (offsetsRequest) api() api   { return api{protocol.ListOffsets, 1, new(offsetsResponse)} }
func (metadataRequest) api() api  { return api{protocol.Metadata, 4, new(metadataResponse)} }
func (configsRequest) api() api   { return api{protocol.DescribeConfigs, 1, new(configsResponse)} }
func (createRequest) api() api    { return api{protocol.CreateTopics, 2, new(createResponse)} }
func (alterRequest) api() api     { return api{protocol.IncrementalAlterConfigs, 0, new(alterResponse)} } // needs Kafka 2.3
func (handshakeRequest) api() api { return api{protocol.SaslHandshake, 1, new(handshakeResponse)} }
func (loginRequest) api() api     { return api{protocol.SaslAuthenticate, 0, new(loginResponse)} }

type topicOf[P any] struct {
	Topic      string
	Partitions []P
}

// inTopic wraps one partition in the topic list of a request.
func inTopic[P any](topic string, partition P) []topicOf[P] {
	return []topicOf[P]{{Topic: topic, Partitions: []P{partition}}}
}

type produceRequest struct {
	Transaction string `kafka:"nullable"`
	Acks        int16
	Timeout     int32 // in milliseconds, like all times here
	Topics      []topicOf[producePartition]
}

type producePartition struct {
	Partition int32
	Records   []byte
}

type produceResponse struct {
	Topics []topicOf[struct {
		Partition           int32
		Code                int16
		Offset, Time, Start int64
	}]
	Throttle int32
}

type fetchRequest struct {
	Replica, MaxWait, MinBytes, MaxBytes int32
	Isolation                            int8
	Session, SessionEpoch                int32
	Topics                               []topicOf[fetchPartition]
	Forgotten                            []topicOf[int32]
}

type fetchPartition struct {
	Partition, LeaderEpoch int32
	Offset, Start          int64
	MaxBytes               int32
}

type fetchResponse struct {
	Throttle int32
	Code     int16
	Session  int32
	Topics   []topicOf[struct {
		Partition          int32
		Code               int16
		End, Stable, Start int64
		Aborted            []struct{ Producer, Offset int64 }
		Records            []byte
	}]
}

type offsetsRequest struct {
	Replica int32
	Topics  []topicOf[offsetsPartition]
}

type offsetsPartition struct {
	Partition int32
	Time      int64 // -2 requests the log's start offset, and -1 its end offset
}

type offsetsResponse struct {
	Topics []topicOf[struct {
		Partition    int32
		Code         int16
		Time, Offset int64
	}]
}

type metadataRequest struct {
	Topics []string
	Create bool
}

type metadataResponse struct {
	Throttle int32
	Brokers  []struct {
		ID   int32
		Host string
		Port int32
		Rack string
	}
	Cluster    string
	Controller int32
	Topics     []struct {
		Code       int16
		Name       string
		Internal   bool
		Partitions []partitionMetadata
	}
}

type partitionMetadata struct {
	Code             int16
	Index, Leader    int32
	Replicas, InSync []int32
}

type configsRequest struct {
	Resources []configsResource
	Synonyms  bool
}

// topicResource is the resource type of a topic.
const topicResource = 2

type configsResource struct {
	Type  int8
	Name  string
	Names []string
}

type configsResponse struct {
	Throttle  int32
	Resources []struct {
		Code    int16
		Message string
		Type    int8
		Name    string
		Entries []struct {
			Name, Value string
			ReadOnly    bool
			Source      int8
			Sensitive   bool
			Synonyms    []struct {
				Name, Value string
				Source      int8
			}
		}
	}
}

type alterRequest struct {
	Resources    []alterResource
	OnlyValidate bool
}

type alterResource struct {
	Type     int8
	Name     string
	Settings []alterSetting
}

type alterSetting struct {
	Name      string
	Operation int8 // 0 sets the value
	Value     string
}

type alterResponse struct {
	Throttle  int32
	Resources []struct {
		Code    int16
		Message string
		Type    int8
		Name    string
	}
}

type createRequest struct {
	Topics       []newTopic
	Timeout      int32
	OnlyValidate bool
}

type newTopic struct {
	Name        string
	Partitions  int32
	Replicas    int16
	Assignments []struct {
		Partition int32
		Brokers   []int32
	}
	Settings []setting
}

type setting struct{ Name, Value string }

type createResponse struct {
	Throttle int32
	Topics   []struct {
		Name    string
		Code    int16
		Message string
	}
}

type handshakeRequest struct{ Mechanism string }

type handshakeResponse struct {
	Code       int16
	Mechanisms []string
}

type loginRequest struct{ Auth []byte }

type loginResponse struct {
	Code    int16
	Message string
	Auth    []byte
}
