package manage

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"regexp"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/session"
	"geminga/pkg/cli/units"
)

// This file has the commands for the stored code of functions and connectors.
//
// They list and delete. Uploading, and the functions themselves, are left to pulsar-admin, which knows the forms of the worker.

// Packages returns the commands for packages. pulsar-admin uploads them, and manages the functions.
func Packages(s *session.Session) *cobra.Command {
	return session.Group("packages", "Show and delete the code of functions and connectors",
		s.AdminCommand("list", "List the packages of a namespace, with their sizes", listPackages),
		s.Destructive(s.AdminCommand("delete URL", "Delete one version of a package", deletePackages)))
}

func listPackages(ctx context.Context, c session.Call) error {
	ns, err := c.Namespace()
	if err != nil {
		return err
	}
	var all []struct {
		URL         string `json:"url"`
		Bytes       int64  `json:"bytes"`
		Description string `json:"description"`
	}
	path := "/admin/geminga/v1/packages/" + url.PathEscape(ns.Tenant) + "/" + url.PathEscape(ns.Local())
	if err := c.Admin.Do(ctx, http.MethodGet, path, nil, &all); err != nil {
		return err
	}
	return c.Show(all, func() {
		var rows [][]string
		for _, p := range all {
			rows = append(rows, []string{p.URL, units.RoughSize(p.Bytes), p.Description})
		}
		c.Table([]string{"PACKAGE", ">SIZE", "DESCRIPTION"}, rows, "The namespace has no packages.")
	})
}

func deletePackages(ctx context.Context, c session.Call) error {
	parts := regexp.MustCompile(`^(\w+)://([^/]+)/([^/]+)/([^/@]+)@([^/@]+)$`).FindStringSubmatch(c.Args[0])
	if parts == nil {
		return session.Invalid(fmt.Errorf("%q is not like function://TENANT/NAMESPACE/NAME@VERSION", c.Args[0]))
	}
	path := "/admin/v3/packages"
	for _, part := range parts[1:] {
		path += "/" + url.PathEscape(part)
	}
	effect := "Delete " + c.Args[0] + ". A function that uses it cannot start again."
	if err := c.Confirm(ctx, func() ([]string, error) { return []string{effect}, nil }); err != nil {
		return err
	}
	if err := c.Admin.Do(ctx, http.MethodDelete, path, nil, nil); err != nil {
		return err
	}
	return c.Done("Deleted %s.", c.Args[0])
}
