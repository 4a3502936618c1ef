package telemetry

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"strings"

	"geminga/pkg/observe/tracing"
)

// The SDK reads most OTEL_* variables itself, but passes over many wrong values in silence and prints others whole,
// secrets included. So they are checked here first, and a signal with a wrong one never reaches the SDK. It also
// misreads some values that the specification allows, so it is shown those in a spelling that it understands.

const otlpPrefix = "OTEL_EXPORTER_OTLP_"

type signal string

const (
	metrics signal = "metrics"
	traces  signal = "traces"
	logs    signal = "logs"
)

// What a signal is sent by: a protocol of OTLP, or the console.
const (
	byGRPC    = "grpc"
	byHTTP    = "http/protobuf"
	byJSON    = "http/json"
	byConsole = "console"
)

// numberNames are the variables of each signal that hold a count or milliseconds, without OTEL_.
var numberNames = map[signal][]string{
	metrics: {"METRIC_EXPORT_INTERVAL", "METRIC_EXPORT_TIMEOUT"},
	traces: {
		"BSP_SCHEDULE_DELAY", "BSP_EXPORT_TIMEOUT", "BSP_MAX_QUEUE_SIZE", "BSP_MAX_EXPORT_BATCH_SIZE",
		"ATTRIBUTE_COUNT_LIMIT", "ATTRIBUTE_VALUE_LENGTH_LIMIT", "SPAN_ATTRIBUTE_COUNT_LIMIT", "SPAN_ATTRIBUTE_VALUE_LENGTH_LIMIT",
		"SPAN_EVENT_COUNT_LIMIT", "SPAN_LINK_COUNT_LIMIT", "EVENT_ATTRIBUTE_COUNT_LIMIT", "LINK_ATTRIBUTE_COUNT_LIMIT",
	},
	logs: {
		"BLRP_SCHEDULE_DELAY", "BLRP_EXPORT_TIMEOUT", "BLRP_MAX_QUEUE_SIZE", "BLRP_MAX_EXPORT_BATCH_SIZE",
		"LOGRECORD_ATTRIBUTE_COUNT_LIMIT", "LOGRECORD_ATTRIBUTE_VALUE_LENGTH_LIMIT",
	},
}

// prefix begins the names of the variables that override the general ones for s.
func (s signal) prefix() string { return otlpPrefix + strings.ToUpper(string(s)) + "_" }

// variable returns the name of the OTLP variable that is in force for s.
func (s signal) variable(suffix string) string {
	if getenv(s.prefix()+suffix) != "" {
		return s.prefix() + suffix
	}
	return otlpPrefix + suffix
}

// environment is what the variables ask for.
type environment struct {
	routes  map[signal][]string // byGRPC…
	sampler tracing.Sampler
	secrets []string
	tls     map[signal]*tls.Config       // nil: no certificates are named
	forSDK  map[signal]map[string]string // the variables that the SDK is to see with other values
	notes   []string                     // warnings, which stop no export

	// Of the signal that is being read.
	faults    []string
	respelled map[string]string
}

func getenv(name string) string { return strings.TrimSpace(os.Getenv(name)) }

// showToSDK calls open, which makes the SDK's objects for s, with the variables as these are to read them.
func (e *environment) showToSDK(s signal, open func()) {
	given := map[string]string{}
	for name, value := range e.forSDK[s] {
		given[name] = os.Getenv(name)
		setenv(name, value)
	}
	open()
	for name, value := range given {
		setenv(name, value)
	}
}

// setenv cannot fail: the names are constants, and the values come from the environment.
func setenv(name, value string) {
	if value == "" {
		_ = os.Unsetenv(name)
	} else {
		_ = os.Setenv(name, value)
	}
}

// readEnvironment logs each wrong value once and leaves out the signals that it concerns. It is no reason to refuse to
// serve: platforms set these variables for all their processes alike.
func readEnvironment(log *slog.Logger) *environment {
	e := &environment{routes: map[signal][]string{}, tls: map[signal]*tls.Config{}, forSDK: map[signal]map[string]string{}}
	if e.boolean("OTEL_SDK_DISABLED") {
		return e
	}
	spoiled := map[string][]string{}
	for _, s := range []signal{metrics, traces, logs} {
		e.faults, e.respelled = nil, map[string]string{}
		if routes := e.read(s); len(e.faults) == 0 {
			e.routes[s], e.forSDK[s] = routes, e.respelled
		}
		for _, fault := range e.faults {
			spoiled[fault] = append(spoiled[fault], string(s))
		}
	}
	for fault, signals := range spoiled {
		log.Error("telemetry is not exported: a variable is wrong", "signals", strings.Join(signals, ","), "error", fault)
	}
	for _, note := range slices.Compact(slices.Sorted(slices.Values(e.notes))) {
		log.Warn(note)
	}
	warnOfIgnored(log)
	return e
}

func warnOfIgnored(log *slog.Logger) {
	for _, v := range []struct{ name, inForce, why string }{
		{"OTEL_CONFIG_FILE", "", "only variables configure the SDK"},
		{"OTEL_EXPERIMENTAL_CONFIG_FILE", "", "only variables configure the SDK"},
		{"OTEL_LOG_LEVEL", "", "the setting logLevel decides"},
		{"OTEL_EXPORTER_PROMETHEUS_HOST", "", "/metrics is on the daemon's HTTP port"},
		{"OTEL_EXPORTER_PROMETHEUS_PORT", "", "/metrics is on the daemon's HTTP port"},
		{"OTEL_METRICS_EXEMPLAR_FILTER", "always_off", "metrics have no exemplars"},
		{metrics.prefix() + "DEFAULT_HISTOGRAM_AGGREGATION", "explicit_bucket_histogram", "histograms have fixed buckets"},
	} {
		if value := os.Getenv(v.name); value != "" && !strings.EqualFold(value, v.inForce) {
			log.Warn(v.name + " has no effect: " + v.why)
		}
	}
	names := list("OTEL_PROPAGATORS")
	if slices.ContainsFunc(names, func(n string) bool { return n != "tracecontext" && n != "baggage" && n != "none" }) {
		log.Warn("of OTEL_PROPAGATORS only tracecontext has an effect")
	}
}

func (e *environment) fail(format string, args ...any) {
	e.faults = append(e.faults, fmt.Sprintf(format, args...))
}

func (e *environment) warn(format string, args ...any) {
	e.notes = append(e.notes, fmt.Sprintf(format, args...))
}

// boolean follows the specification: whatever is not the word true is false.
func (e *environment) boolean(name string) bool {
	v := strings.ToLower(getenv(name))
	if v != "" && v != "true" && v != "false" {
		e.warn("%s: %q is neither true nor false, and counts as false", name, getenv(name))
	}
	return v == "true"
}

func list(name string) []string {
	items := strings.Fields(strings.ReplaceAll(strings.ToLower(os.Getenv(name)), ",", " "))
	slices.Sort(items)
	return slices.Compact(items)
}

// read returns what s is sent by. Unlike the SDK's default, OTLP is off until an endpoint or the exporter is named.
func (e *environment) read(s signal) (routes []string) {
	name := "OTEL_" + strings.ToUpper(string(s)) + "_EXPORTER"
	exporters := list(name)
	if len(exporters) == 0 && getenv(s.variable("ENDPOINT")) != "" {
		exporters = []string{"otlp"}
	}
	for _, exporter := range exporters {
		switch {
		case exporter == "otlp":
			routes = append(routes, e.readOTLP(s))
		case exporter == byConsole, exporter == "logging": // its older name
			routes = append(routes, byConsole)
		case exporter == "none", exporter == "prometheus" && s == metrics:
		case exporter == "otlp/stdout", exporter == "zipkin" && s == traces:
			e.warn("%s: %s has no effect: there are otlp and console", name, exporter)
		default:
			e.fail("%s: %q is none of otlp, console, none", name, exporter)
		}
	}
	if len(routes) == 0 || s == traces && !e.readSampler() {
		return nil
	}
	for _, name := range numberNames[s] {
		e.checkNumber("OTEL_" + name)
	}
	return routes
}

// choice returns a variable that has one of some values, of which the first is the default.
func (e *environment) choice(name string, values ...string) string {
	v := cmp.Or(strings.ToLower(getenv(name)), values[0])
	if !slices.Contains(values, v) {
		e.fail("%s: %q is none of %s", name, os.Getenv(name), strings.Join(values, ", "))
	}
	if getenv(name) != "" {
		e.respelled[name] = v
	}
	return v
}

func (e *environment) checkNumber(name string) {
	least, most := 0, 1<<31-1
	if strings.HasSuffix(name, "_SIZE") { // queues are allocated whole
		least, most = 1, 1<<20
	}
	v := getenv(name)
	switch n, err := strconv.Atoi(v); {
	case v == "":
	case err != nil || n < least || n > most:
		e.fail("%s: %q is not a whole number from %d to %d (times are in milliseconds)", name, v, least, most)
	case n == 0 && strings.HasSuffix(name, "_TIMEOUT"): // no limit: 24 days
		v = strconv.Itoa(most)
	case n == 0 && strings.HasSuffix(name, "_DELAY"):
		v = "1"
	case n == 0 && strings.HasSuffix(name, "_INTERVAL"):
		e.warn("%s: with 0 metrics would be collected without a pause, so the default holds", name)
		v = ""
	}
	e.respelled[name] = v
}

// readSampler reports whether anything is to be traced. The default begins no trace: the SDK's would trace every message.
func (e *environment) readSampler() bool {
	name := e.choice("OTEL_TRACES_SAMPLER",
		"parentbased_always_off", "parentbased_traceidratio", "parentbased_always_on", "always_off", "traceidratio", "always_on",
		"jaeger_remote", "parentbased_jaeger_remote", "xray")
	if name == "xray" || strings.HasSuffix(name, "jaeger_remote") {
		e.warn("OTEL_TRACES_SAMPLER: %s is not supported, so parentbased_always_off holds", name)
		name = "parentbased_always_off"
	}
	e.respelled["OTEL_TRACES_SAMPLER"] = "" // the SDK gets only what is sampled already
	root, parentBased := strings.CutPrefix(name, "parentbased_")
	propagators := list("OTEL_PROPAGATORS")
	e.sampler = tracing.Sampler{
		ParentBased: parentBased, IgnoreParents: len(propagators) > 0 && !slices.Contains(propagators, "tracecontext"),
	}
	switch root {
	case "always_on":
		e.sampler.Ratio = 1
	case "traceidratio":
		v := cmp.Or(getenv("OTEL_TRACES_SAMPLER_ARG"), "1")
		if ratio, err := strconv.ParseFloat(v, 64); err == nil && ratio >= 0 && ratio <= 1 {
			e.sampler.Ratio = ratio
		} else {
			e.fail("OTEL_TRACES_SAMPLER_ARG: %q is not a number from 0 to 1", v)
		}
	}
	return name != "always_off"
}
