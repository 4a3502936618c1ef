package kafka

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// IncrementalAlterConfigs changes the configs that it names, and keeps the others.
func handleIncrementalAlterConfigs(ctx context.Context, c *conn, req *kmsg.IncrementalAlterConfigsRequest) kmsg.Response {
	resourceOf := func(r kmsg.IncrementalAlterConfigsRequestResource) configResource {
		return configResource{r.ResourceType, r.ResourceName}
	}
	errs := administer(ctx, req.Resources, resourceOf, func(ctx context.Context, i int) error {
		return c.alterConfigs(ctx, resourceOf(req.Resources[i]), req.ValidateOnly, func(configs editable) error {
			seen := map[string]bool{}
			for _, config := range req.Resources[i].Configs {
				if seen[config.Name] {
					return fmt.Errorf("%s: %w", config.Name, errNamedTwice)
				}
				seen[config.Name] = true
				if err := configs.Change(config.Op, config.Name, config.Value); err != nil {
					return err
				}
			}
			return nil
		})
	})
	resp := kmsg.NewPtrIncrementalAlterConfigsResponse()
	for i, r := range req.Resources {
		out := kmsg.IncrementalAlterConfigsResponseResource{ResourceType: r.ResourceType, ResourceName: r.ResourceName}
		out.ErrorCode, out.ErrorMessage = adminResult(errs[i])
		resp.Resources = append(resp.Resources, out)
	}
	return resp
}
