package health

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestContentionIsRecordedOnlyDuringOneRequest(t *testing.T) {
	recording := make(chan bool, 2)
	serve := contentionProfile("mutex", func(on bool) { recording <- on })
	ask := func(ctx context.Context, query string) int {
		w := httptest.NewRecorder()
		serve(w, httptest.NewRequestWithContext(ctx, http.MethodGet, "/debug/pprof/mutex"+query, nil))
		return w.Code
	}
	if code := ask(t.Context(), ""); code != http.StatusOK || len(recording) > 0 {
		t.Fatalf("without seconds: %d, %d switches", code, len(recording))
	}
	for range 2 {
		ctx, hangUp := context.WithCancel(t.Context())
		done := make(chan int)
		go func() { done <- ask(ctx, "?seconds=600") }()
		if !<-recording {
			t.Fatal("it does not record")
		}
		if code := ask(t.Context(), "?seconds=1"); code != http.StatusConflict || len(recording) > 0 {
			t.Errorf("a second request: %d, %d switches", code, len(recording))
		}
		hangUp()
		<-done
		if <-recording {
			t.Fatal("it goes on recording")
		}
	}
}
