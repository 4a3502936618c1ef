package pulsarmove

import (
	"os/exec"
	"strings"
	"testing"

	"geminga/pkg/messaging/naming"
)

func TestNamesOfFunctionsStayTextInTheShell(t *testing.T) {
	ns := naming.NamespaceName{Tenant: "acme", Namespace: "shop"}
	for _, name := range []string{"enrich", "a b", "it's", "$(echo no)", "`echo no`;echo no", "-x", "*"} {
		commands := PlanFunction("sink", ns, name, FunctionConfig{Archive: "builtin://s3"}).Commands
		stop := strings.Replace(commands[1], "pulsar-admin", `printf '%s\n'`, 1)
		out, err := exec.CommandContext(t.Context(), "sh", "-c", stop).Output()
		if len(commands) != 3 || err != nil || !strings.HasSuffix(string(out), "\n--name="+name+"\n") {
			t.Errorf("%q: %q prints %q, %v", name, commands, out, err)
		}
	}
}
