package kafka

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ApiVersions lists the keys with their versions, and learns what software the client is.
func handleAPIVersions(_ context.Context, c *conn, req *kmsg.ApiVersionsRequest) kmsg.Response {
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
	if c.front.core.Transactions != nil { // clients then use KIP-890's protocol
		const feature = "transaction.version"
		resp.SupportedFeatures = []kmsg.ApiVersionsResponseSupportedFeature{{Name: feature, MinVersion: 1, MaxVersion: 2}}
		resp.FinalizedFeatures = []kmsg.ApiVersionsResponseFinalizedFeature{{Name: feature, MinVersionLevel: 2, MaxVersionLevel: 2}}
		resp.FinalizedFeaturesEpoch = 1
	}
	return resp
}

// unknownAPIVersion tells a newer client, in the oldest format, which versions of ApiVersions it may try.
func unknownAPIVersion(k *apiKey) kmsg.Response {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.ErrorCode = codeUnsupportedVersion
	resp.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: int16(kmsg.ApiVersions), MinVersion: k.least, MaxVersion: k.most}}
	return resp
}
