package kafka

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Consoles choose their requests by the version of Kafka, which they read from a config or from the feature metadata.version.
// This is the first with the consumer protocol and KIP-890's transactions. Share groups have a feature of their own.
const (
	kafkaVersion  = "4.0-IV3"
	metadataLevel = 25
)

// ApiVersions lists the keys with their versions, and learns what software the client is.
func handleAPIVersions(_ context.Context, c *client, req *kmsg.ApiVersionsRequest) kmsg.Response {
	if req.ClientSoftwareName != "" {
		c.software = fmt.Sprintf("%.100s %.100s", req.ClientSoftwareName, req.ClientSoftwareVersion)
	}
	c.oldestAPIVersions = req.Version == 0
	resp := kmsg.NewPtrApiVersionsResponse()
	for key, k := range c.front.keys {
		if k.served {
			resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{
				ApiKey: int16(key), MinVersion: k.least, MaxVersion: k.most,
			})
		}
	}
	resp.FinalizedFeaturesEpoch = 1
	addFeature(resp, "metadata.version", metadataLevel, metadataLevel)
	addFeature(resp, "share.version", 1, 1)
	if c.front.core.Transactions != nil { // clients then use KIP-890's protocol
		addFeature(resp, "transaction.version", 1, 2)
	}
	return resp
}

func addFeature(resp *kmsg.ApiVersionsResponse, name string, least, level int16) {
	resp.SupportedFeatures = append(resp.SupportedFeatures,
		kmsg.ApiVersionsResponseSupportedFeature{Name: name, MinVersion: least, MaxVersion: level})
	resp.FinalizedFeatures = append(resp.FinalizedFeatures,
		kmsg.ApiVersionsResponseFinalizedFeature{Name: name, MinVersionLevel: level, MaxVersionLevel: level})
}

// unknownAPIVersion tells a newer client, in the oldest format, which versions of ApiVersions it may try.
func unknownAPIVersion(k *apiKey) kmsg.Response {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.ErrorCode = codeUnsupportedVersion
	resp.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: int16(kmsg.ApiVersions), MinVersion: k.least, MaxVersion: k.most}}
	return resp
}
