package manage

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"geminga/pkg/cli/session"
	"geminga/pkg/remote/adminclient"
	"geminga/pkg/sys/textfile"
)

// This file, with replication.go, has the commands for geo-replication: clusters registers the other clusters, and replication says
// what is sent to them and shows how that goes. docs/operating/replication.md uses both.
//
// No command prints the credentials in a cluster's record.

// Clusters returns the commands for the records of other clusters.
func Clusters(s *session.Session) *cobra.Command {
	group := session.Group("clusters", "Register the other clusters that messages may be replicated to",
		s.AdminCommand("list", "List the clusters and their addresses, without credentials", listClusters),
		setCluster(s),
		s.AdminCommand("delete CLUSTER", "Delete the record of a cluster that nothing is replicated to",
			func(ctx context.Context, c session.Call) error {
				err := c.Admin.DeleteCluster(ctx, c.Args[0])
				if adminclient.StatusOf(err) == http.StatusPreconditionFailed {
					return session.Fail(session.Conflict, err, "geminga replication remove takes a cluster off a namespace or a topic.")
				}
				if err != nil {
					return err
				}
				return c.Done("Deleted the cluster %s.", c.Args[0])
			}))
	group.Aliases = nil // "cluster" is another command
	return group
}

type cluster struct {
	Name           string `json:"name"`
	Own            bool   `json:"own"`
	BrokerURL      string `json:"brokerUrl"`
	WebURL         string `json:"webUrl"`
	Authentication string `json:"authentication"`
}

func listClusters(ctx context.Context, c session.Call) error {
	names, err := c.Admin.Clusters(ctx)
	who, unknown := c.Admin.Session(ctx)
	if err := cmp.Or(err, unknown); err != nil {
		return err
	}
	var all []cluster
	var rows [][]string
	for _, name := range names {
		data, err := c.Admin.Cluster(ctx, name)
		if err != nil && adminclient.StatusOf(err) != http.StatusForbidden { // others than superusers see the names
			return err
		}
		text := func(field string) string {
			value, _ := data[field].(string)
			if secured, _ := data[field+"Tls"].(string); value == "" || data["brokerClientTlsEnabled"] == true && secured != "" {
				return secured
			}
			return value
		}
		plugin := text("authenticationPlugin")
		k := cluster{
			name, name == who.Cluster, text("brokerServiceUrl"), text("serviceUrl"), plugin[strings.LastIndexByte(plugin, '.')+1:],
		}
		if k.Own {
			name += " (this one)"
		}
		all, rows = append(all, k), append(rows, []string{name, k.BrokerURL, k.WebURL, k.Authentication})
	}
	return c.Show(all, func() { c.Table([]string{"CLUSTER", "BROKERS", "ADMIN", "AUTHENTICATION"}, rows, "") })
}

// clusterFlags are the parts of a record that the command line sets.
type clusterFlags struct{ brokers, web, listener, trust, tokenFile string }

func setCluster(s *session.Session) *cobra.Command {
	var f clusterFlags
	cmd := s.AdminCommand("set CLUSTER", "Register a cluster under its own clusterName, or change its record",
		func(ctx context.Context, c session.Call) error {
			name, store := c.Args[0], c.Admin.UpdateCluster
			data, err := c.Admin.Cluster(ctx, name)
			if adminclient.IsNotFound(err) {
				data, store, err = (adminclient.ClusterData{}), c.Admin.CreateCluster, nil
				if f.brokers == "" {
					return session.Invalidf("a new cluster needs --brokers")
				}
			}
			if err == nil {
				err = f.apply(ctx, c, data)
			}
			if err == nil {
				err = store(ctx, name, data)
			}
			if err != nil {
				return err
			}
			return c.Done("Registered the cluster %s.", name)
		})
	cmd.Example = "  geminga clusters set west --brokers pulsar://west:6650 --admin http://west:8080"
	cmd.Flags().StringVar(&f.brokers, "brokers", "", "the `URL` of its brokers: pulsar://host:port,host:port or pulsar+ssl://…")
	cmd.Flags().StringVar(&f.web, "admin", "", "the `URL` of its admin API, by which topics and partitions are created there")
	cmd.Flags().StringVar(&f.listener, "brokers-listener", "",
		"the `NAME` of the listener whose addresses the replicators use there")
	cmd.Flags().StringVar(&f.trust, "brokers-ca",
		"", "`PATH` of a PEM file on this cluster's brokers, with the CAs that have signed the other cluster's certificates")
	cmd.Flags().StringVar(&f.tokenFile, "brokers-token-file", "",
		"a local `FILE` with the token that the replicators present to the other cluster")
	return cmd
}

func (f *clusterFlags) apply(ctx context.Context, c session.Call, data adminclient.ClusterData) error {
	set := func(field, value string) {
		if strings.HasPrefix(value, "pulsar+ssl:") || strings.HasPrefix(value, "https:") {
			field += "Tls"
		}
		if value != "" {
			data[field] = value
		}
	}
	set("brokerServiceUrl", f.brokers)
	if f.brokers != "" {
		data["brokerClientTlsEnabled"] = strings.HasPrefix(f.brokers, "pulsar+ssl:")
	}
	set("serviceUrl", f.web)
	set("listenerName", f.listener)
	set("brokerClientTrustCertsFilePath", f.trust)
	if f.tokenFile == "" {
		return nil
	}
	content, err := c.ReadFile(ctx, f.tokenFile, 32<<10)
	token := strings.TrimSpace(string(textfile.Clean(content)))
	if err == nil && token == "" {
		err = session.Invalidf("%s has no token", f.tokenFile)
	}
	set("authenticationPlugin", "org.apache.pulsar.client.impl.auth.AuthenticationToken")
	set("authenticationParameters", fmt.Sprint("token:", token))
	return err
}
