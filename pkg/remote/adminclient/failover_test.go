package adminclient

import (
	"net/http"
	"strings"
	"testing"
)

func TestABrokerThatHangsGetsNoRequest(t *testing.T) {
	hanging := serve(t, false, func(_ http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodHead {
			t.Errorf("it has got %s %s", r.Method, r.URL)
		}
		<-r.Context().Done()
	})
	working := serve(t, false, answer(http.StatusNoContent, ""))
	if err := clientOf(t, hanging, working).StoreSetting(t.Context(), "logLevel", "warn"); err != nil {
		t.Fatal(err)
	}
	if got := working.last.Load().(string); !strings.HasPrefix(got, "POST "+pathSettings+"/logLevel/warn") {
		t.Errorf("the other broker has got %s", got)
	}
}
