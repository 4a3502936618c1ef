package daemon

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/sdk/resource"

	"geminga/cmd/internal/version"
	"geminga/pkg/observe/telemetry"
)

// OpenTelemetry sets up the log, metrics and traces of the process that o names. Finish ends them.
func OpenTelemetry(logOptions LogOptions, o telemetry.Options) (*telemetry.Telemetry, error) {
	log, err := NewLogger(logOptions)
	if err != nil {
		return nil, err
	}
	log = log.With("process", o.ServiceName, "node", o.Instance)
	// The SDK's own handler would print in a format of its own, and the same error at each collection.
	var last atomic.Value
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) {
		text := err.Error()
		if errors.Is(err, resource.ErrPartialResource) {
			text = "OTEL_RESOURCE_ATTRIBUTES: an item that is not name=value is left out"
		}
		if last.Swap(text) != text {
			log.Warn("OpenTelemetry reports an error", "error", text)
		}
	}))
	unsetEmptyVariables()
	build := version.ThisBuild()
	o.Version, o.Commit, o.Logger = build.Version, build.Commit, log
	t, err := telemetry.New(o)
	if err != nil {
		return nil, err
	}
	t.Logger().Info(o.ServiceName+" starts", "version", build.Version, "pid", os.Getpid())
	return t, nil
}

// unsetEmptyVariables is for compose files, which pass on an unset variable as an empty one. Parts of the SDK complain of that.
func unsetEmptyVariables() {
	for _, v := range os.Environ() {
		if name, value, _ := strings.Cut(v, "="); strings.HasPrefix(name, "OTEL_") && value == "" {
			_ = os.Unsetenv(name)
		}
	}
}

// Finish closes a daemon that ran until failed (nil: it was asked to stop) and logs how that went. Telemetry ends last, so
// that this line is exported too.
func Finish(t *telemetry.Telemetry, name string, failed error, closeAll func() error) error {
	start := time.Now()
	t.Stopping()
	err := errors.Join(failed, closeAll())
	if err == nil {
		t.Logger().Info(name+" has stopped", "took", time.Since(start))
	} else {
		t.Logger().Error(name+" ends with an error", "error", explain(err))
	}
	return errors.Join(err, t.Shutdown(context.Background()))
}
