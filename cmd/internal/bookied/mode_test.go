package bookied

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"geminga/pkg/storage/bookieclient"
	"geminga/pkg/storage/metadata"
	"geminga/rpc/bookiepb"
)

// An order for a misspelled id is refused, one that takes another back included: the bookie that was meant would go on leaving.
func TestOrdersNameABookie(t *testing.T) {
	dir, addr := initDir(t)
	start(t, dir, addr)
	o := operator{out: io.Discard}
	at := []string{"--bookies", addr, "--id", "b"}
	for name, err := range map[string]error{
		"decommission":          o.decommission(t.Context(), at),
		"decommission --cancel": o.decommission(t.Context(), append(at, "--cancel")),
		"read-only":             o.readOnly(t.Context(), at),
		"read-only --off":       o.readOnly(t.Context(), append(at, "--off")),
	} {
		if err == nil || !strings.Contains(err.Error(), "registered are a") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A command's client learns of other bookies from a watch, which may start after the survey: most of all when --bookies
// begins with some that are gone. A registered bookie must count as running even so.
func TestSurveyAsksEveryRegisteredBookie(t *testing.T) {
	dir, addr := initDir(t)
	start(t, dir, addr)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	other := grpc.NewServer(bookiepb.ServerOptions()...)
	bookiepb.RegisterBookieServer(other, idleBookie{})
	go other.Serve(l)
	defer other.Stop()

	c, err := bookieclient.Open(bookieclient.Options{Bookies: []string{addr}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Shutdown()
	late := justRegistered{c, metadata.BookieInfo{ID: "b", Address: l.Addr().String()}}
	s, err := survey(t.Context(), late)
	if err != nil {
		t.Fatal(err)
	}
	if err := mayLeave(s, "a"); err != nil {
		t.Error(err)
	}
	other.Stop()
	s, err = survey(t.Context(), late)
	if err != nil {
		t.Fatal(err)
	}
	if err := mayLeave(s, "a"); err == nil || !strings.Contains(err.Error(), "cannot leave") {
		t.Errorf("with the other bookie stopped: %v", err)
	}
}

type idleBookie struct {
	bookiepb.UnimplementedBookieServer
}

func (idleBookie) Status(context.Context, *bookiepb.StatusRequest) (*bookiepb.StatusResponse, error) {
	return &bookiepb.StatusResponse{BookieId: "b"}, nil
}

// justRegistered lists one more bookie than the client's watch has seen.
type justRegistered struct {
	*bookieclient.Client
	info metadata.BookieInfo
}

func (c justRegistered) ListSync(ctx context.Context, prefix string) ([]metadata.Item, error) {
	items, err := c.Client.ListSync(ctx, prefix)
	if err != nil || prefix != metadata.BookiesPrefix {
		return items, err
	}
	value, err := json.Marshal(c.info)
	return append(items, metadata.Item{Key: metadata.BookieKey(c.info.ID), Value: value, Version: 1}), err
}
