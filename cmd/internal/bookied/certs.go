package bookied

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"geminga/cmd/internal/clusterca"
	"geminga/pkg/storage/bookie"
)

const certsUsage = `bookied certs: the private CA, certificates and gossip key for the links between the daemons

commands:
  create       make what is missing: the CA, and a directory for each argument NAME or NAME=HOST,HOST
  list         print the certificates and when they expire
  renew        replace the certificates of the arguments NAME or NAME=HOST,HOST, or all
  rotate       take one of the three steps that replace the CA and the gossip key
`

// certsRequest is a parsed command line of bookied certs.
type certsRequest struct {
	verb, dir, step string
	days            int
	nodes           []clusterca.Node
}

func (o operator) certs(_ context.Context, args []string) error {
	if len(args) == 0 || slices.Contains([]string{"help", "-h", "--help"}, args[0]) {
		fmt.Fprint(o.out, certsUsage)
		return nil
	}
	r := certsRequest{verb: args[0], days: 365}
	if err := r.parse(args[1:]); err != nil {
		return err
	}
	return r.run(o.out)
}

func (r *certsRequest) parse(args []string) (err error) {
	takesNodes, known := map[string]bool{"create": true, "renew": true, "rotate": false, "list": false}[r.verb]
	if !known {
		return fmt.Errorf("certs: %q is none of create, list, renew, rotate", r.verb)
	}
	fs := flag.NewFlagSet("bookied certs "+r.verb, flag.ContinueOnError)
	fs.StringVar(&r.dir, "dir", "", "directory of the CA and of all nodes' files")
	if r.verb != "list" {
		fs.IntVar(&r.days, "days", r.days, "how long new certificates are valid")
	}
	if r.verb == "rotate" {
		fs.StringVar(&r.step, "step",
			"", "trust, switch or drop, in this order; all daemons must have read the files of one step before the next")
	}
	switch err := fs.Parse(args); {
	case err != nil:
		return err
	case r.dir == "":
		return errors.New("certs needs --dir, before the names")
	case r.days < 1 || r.days > 3650:
		return fmt.Errorf("--days: %d is not within 1..3650", r.days)
	case !takesNodes && fs.NArg() > 0:
		return fmt.Errorf("unexpected argument %q", fs.Arg(0))
	case r.verb == "create" && fs.NArg() == 0:
		return errors.New("certs create needs names, such as: bookie-1=10.0.0.1 broker operator")
	}
	r.nodes, err = clusterca.ParseNodes(fs.Args())
	return err
}

func (r *certsRequest) run(out io.Writer) error {
	ca, err := clusterca.Open(r.dir, r.verb == "create")
	if err != nil {
		return err
	}
	defer ca.Close()
	ca.ValidFor = time.Duration(r.days) * 24 * time.Hour
	each := ca.Add
	switch r.verb {
	case "rotate":
		err = ca.Rotate(r.step)
	case "renew":
		each = ca.Renew
		if len(r.nodes) == 0 {
			r.nodes, err = ca.Nodes()
		}
	}
	for i := 0; err == nil && i < len(r.nodes); i++ {
		err = each(r.nodes[i])
	}
	if err != nil {
		return err
	}
	return r.print(out, ca)
}

func (r *certsRequest) print(out io.Writer, ca *clusterca.Authority) error {
	nodes, err := ca.Nodes()
	if err != nil {
		return err
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "DIRECTORY\tHOSTS\tEXPIRES\tISSUER")
	for _, n := range nodes {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", filepath.Join(r.dir, n.Name), cmp.Or(strings.Join(n.Hosts, ","), "-"),
			n.Cert.NotAfter.Format(time.DateOnly), n.Cert.Issuer.CommonName)
	}
	if r.verb != "list" {
		fmt.Fprintf(w, "Give each node its directory as clusterSecretsDirectory. No daemon needs %s: keep it private.\n",
			filepath.Join(r.dir, "ca"))
	}
	if _, next := ca.Steps(); next != clusterca.Trust {
		fmt.Fprintf(w, "When all daemons have read these files: bookied certs rotate --dir %s --step %s\n", shellWord(r.dir), next)
	}
	return w.Flush()
}

// createCerts is what init does with --certs.
func createCerts(out io.Writer, dir string, members []bookie.Member) error {
	names := []string{"broker", "operator"}
	for _, m := range members {
		host, _, err := net.SplitHostPort(m.Address)
		if err != nil {
			return fmt.Errorf("--members: %w", err)
		}
		names = append(names, m.ID+"="+host)
	}
	nodes, err := clusterca.ParseNodes(names)
	if err != nil {
		return err
	}
	return (&certsRequest{verb: "create", dir: dir, nodes: nodes}).run(out)
}
