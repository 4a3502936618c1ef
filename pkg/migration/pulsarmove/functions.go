package pulsarmove

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"path"
	"regexp"
	"strings"

	"geminga/pkg/messaging/naming"
	"geminga/pkg/migration"
)

// FunctionPlan moves a function, a source or a sink. Its definition names code in Pulsar's storage, so it cannot be copied.
type FunctionPlan struct {
	Kind string `json:"kind"` // function, source or sink
	Name string `json:"name"` // tenant/namespace/name
	// Commands are for a POSIX shell in which $PULSAR and $GEMINGA are the two admin URLs. Each may run only if those before it
	// have succeeded.
	Commands []string `json:"commands"`
}

// FunctionConfig is what matters here of a worker's answer about a function or a connector.
type FunctionConfig struct{ Runtime, Jar, Archive string }

func (pl *planner) findFunctions(ctx context.Context, ns *namespace, plan *Plan) error {
	for _, kind := range []string{"function", "source", "sink"} {
		list := "/admin/v3/" + kind + "s/"
		names, err := pl.pulsar.running(ctx, service(list), ns.name)
		if err != nil {
			return err
		}
		for _, name := range names {
			name = path.Base(name)
			var config FunctionConfig
			at := list + url.PathEscape(ns.name.Tenant) + "/" + url.PathEscape(ns.name.Local()) + "/" + url.PathEscape(name)
			if err := pl.pulsar.get(ctx, at, &config); err != nil {
				return err
			}
			f := PlanFunction(kind, ns.name, name, config)
			plan.Functions = append(plan.Functions, f)
			plan.Findings.Add(migration.Note, "Functions and connectors are not copied. Move them to a worker of "+
				"Geminga's with the commands "+
				"that plan prints.", f.Name)
		}
	}
	return nil
}

// PlanFunction returns the commands for one function or connector.
func PlanFunction(kind string, ns naming.NamespaceName, name string, config FunctionConfig) FunctionPlan {
	f := FunctionPlan{Kind: kind, Name: ns.String() + "/" + name}
	which := fmt.Sprintf("--tenant=%s --namespace=%s --name=%s", quoted(ns.Tenant), quoted(ns.Local()), quoted(name))
	file := "./" + kind + "-" + regexp.MustCompile(`[^\w.-]`).ReplaceAllString(f.Name, "_")
	const from, to = `pulsar-admin --admin-url "$PULSAR" `, `pulsar-admin --admin-url "$GEMINGA" `
	f.Commands = []string{fmt.Sprintf("%s%ss get %s >%s.json", from, kind, which, file)}
	create := fmt.Sprintf("%s%ss create --%s-config-file %s.json", to, kind, kind, file)
	if !strings.HasPrefix(cmp.Or(config.Jar, config.Archive), "builtin://") {
		flag, code := codeOf(kind, config.Runtime, file)
		f.Commands = append(f.Commands, fmt.Sprintf("%sfunctions download %s --destination-file %s", from, which, code))
		create += " " + flag + " " + code
	}
	f.Commands = append(f.Commands, fmt.Sprintf("%s%ss stop %s", from, kind, which), create)
	return f
}

// codeOf returns the flag that gives pulsar-admin the code, and a name for its file.
func codeOf(kind, runtime, file string) (flag, name string) {
	switch {
	case kind != "function":
		return "--archive", file + ".nar"
	case runtime == "PYTHON": // the worker imports the file by the name that it was uploaded with
		return "--py", `"${MODULE:?set it to the name of the .py, .zip or .whl file that was uploaded}"`
	case runtime == "GO":
		return "--go", file + ".bin"
	}
	return "--jar", file + ".jar"
}

// quoted makes a text one word of a shell.
func quoted(text string) string {
	if regexp.MustCompile(`^[\w.:=-]+$`).MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
