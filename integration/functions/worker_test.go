package functions

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"geminga/integration/internal/testkit"
	"geminga/pkg/messaging/naming"
	"geminga/pkg/migration/pulsarmove"
)

const (
	create = `pulsar-admin functions create --name shout --jar Shout.jar --classname Shout --inputs in --output out`
	status = "/admin/v3/functions/public/default/shout/status"
)

// turns expects that the function answers a text.
func (r *rig) turns(ctx context.Context, text, into string) {
	r.t.Helper()
	r.must(ctx, "admin", fmt.Sprintf(`geminga produce in %s
		for try in 1 2 3 4 5; do timeout 30 geminga --client-conf client.conf consume out test -c 1 | grep %s && exit; done
		false`, text, into))
}

func TestLifeOfAFunction(t *testing.T) {
	ctx := testkit.Deadline(t, 15*time.Minute)
	r := startRig(ctx, t)
	r.must(ctx, "admin", `geminga permissions grant public/default developer functions packages
		geminga permissions grant public/default app produce consume
		geminga topics create out && geminga subscriptions create out test`)

	r.refused(ctx, "app", create, "has not been granted the action functions")
	const direct = `curl --fail-with-body $WORKER/admin/v3/functions/public/default`
	r.must(ctx, "broker", direct, "[]")
	r.refused(ctx, "developer", direct, "reason")
	r.must(ctx, "developer", create, "Created successfully")
	r.awaitAnswer(ctx, status, `"numRunning":1`)
	r.turns(ctx, "one", "ONE")
	r.must(ctx, "admin", `geminga packages list`, "function://public/default/shout@0")
	r.must(ctx, "developer", `pulsar-admin functions trigger --name shout --trigger-value two`, "TWO")

	t.Log("all brokers are killed")
	for _, p := range r.Brokers {
		p.Kill()
	}
	for _, p := range r.Brokers {
		testkit.AllSucceed(t, p.Start(), p.WaitReady(ctx))
	}
	r.turns(ctx, "three", "THREE")

	t.Log("the worker loses its disk")
	r.worker.Kill()
	testkit.AllSucceed(t, os.RemoveAll(filepath.Join(r.dir, "download")), r.worker.Start())
	r.awaitAnswer(ctx, status, `"numRunning":1`)
	r.turns(ctx, "four", "FOUR")

	r.refused(ctx, "developer", `pulsar-admin functions update --name shout --jar Shout.jar`, "An update takes no file")
	r.must(ctx, "developer", `pulsar-admin packages upload function://public/default/shout@v2 --path Whisper.jar --description second
		pulsar-admin functions update --name shout --jar function://public/default/shout@v2 --classname Whisper
		geminga packages delete function://public/default/shout@0 --yes`)
	r.awaitAnswer(ctx, status, `"numReceived":0`)
	r.turns(ctx, "FIVE", "five")

	t.Log("it moves by the commands of migrate plan")
	r.move(ctx, "function", "shout")
	r.awaitAnswer(ctx, status, `"numRunning":1`)
	r.turns(ctx, "SIX", "six")

	r.refused(ctx, "app", `pulsar-admin functions delete --name shout`, "has not been granted")
	r.must(ctx, "developer", `pulsar-admin functions delete --name shout`)
	r.awaitAnswer(ctx, "/admin/v2/persistent/public/default/in/subscriptions", "[]")
	r.refused(ctx, "developer", create, "must be deleted first: function://public/default/shout@0")
}

// move has one cluster play both, so it deletes the original before it creates the copy.
func (r *rig) move(ctx context.Context, kind, name string) {
	ns := naming.NamespaceName{Tenant: "public", Namespace: "default"}
	commands := pulsarmove.PlanFunction(kind, ns, name, pulsarmove.FunctionConfig{Runtime: "JAVA"}).Commands
	last := len(commands) - 1
	r.must(ctx, "developer", strings.Join(commands[:last], "\n"))
	r.must(ctx, "developer", "pulsar-admin "+kind+"s delete --name "+name)
	r.must(ctx, "developer", commands[last], "Created successfully")
}

func TestASinkAndPackages(t *testing.T) {
	ctx := testkit.Deadline(t, 10*time.Minute)
	r := startRig(ctx, t)
	const url = "sink://public/default/diary@v1"
	r.must(ctx, "admin", `geminga permissions grant public/default developer functions sinks packages`)
	r.refused(ctx, "app", `pulsar-admin packages upload `+url+` --path Diary.jar --description mine`, "has not been granted")
	r.must(ctx, "developer", `head -c 300000000 /dev/urandom >large
		pulsar-admin packages upload function://public/default/large@1 --path large --description noise
		pulsar-admin packages download function://public/default/large@1 --path copy
		cmp large copy && rm large copy
		pulsar-admin packages upload `+url+` --path Diary.jar --description mine -P team=shop
		pulsar-admin packages get-metadata `+url+`
		pulsar-admin sinks create --name diary --archive `+url+` --classname Diary --inputs in --sink-config '{"file":"diary"}'`,
		"mine", "shop", "Created successfully")
	writes := func(text string) {
		r.awaitAnswer(ctx, "/admin/v3/sinks/public/default/diary/status", `"numRunning":1`)
		r.must(ctx, "admin", fmt.Sprintf(`geminga produce in %s; timeout 60 sh -c 'until grep -s %[1]s diary; do sleep 0.2; done'`, text))
	}
	writes("monday")
	r.move(ctx, "sink", "diary")
	writes("tuesday")
}
