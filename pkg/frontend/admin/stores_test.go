package admin

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"geminga/pkg/backups/backup"
	"geminga/pkg/backups/objectstore"
	"geminga/pkg/backups/offload"
	"geminga/pkg/backups/tiering"
	"geminga/pkg/frontend/admin/overview"
	"geminga/pkg/testkit/brokertest"
	"geminga/pkg/testkit/bubble"
	"geminga/pkg/testkit/storetest"
	"geminga/pkg/topics/topicstats"
)

// TestEveryRouteAsEveryRole calls these routes as each role.

// startWithStores returns brokers with two stores in memory, which offload only on request.
func startWithStores(t *testing.T) (c *twoBrokers, near, far *storetest.Store) {
	near, far = &storetest.Store{}, &storetest.Store{}
	return startTwoBrokers(t, func(o *brokertest.Options) {
		o.Tiering.Stores = []tiering.Store{
			{Name: "near", Store: near},
			{Name: "far", Store: far, Address: objectstore.Address{Bucket: "archive", Endpoint: "http://127.0.0.1:1"}},
		}
		o.Tiering.Offload = offload.Defaults{AfterBytes: offload.Never, AfterAge: offload.Never, Lag: offload.Never}
	}), near, far
}

// answers takes the lines of session.
func (c *twoBrokers) answers(script string) {
	c.t.Helper()
	for line := range strings.Lines(strings.TrimSpace(script)) {
		request, want, _ := strings.Cut(strings.TrimSpace(line), " => ")
		parts := append(strings.SplitN(request, " ", 3), "")
		w := c.call(parts[0], parts[1], parts[2])
		if got := fmt.Sprint(w.Code, " ", w.Body); !strings.HasPrefix(got, want) {
			c.t.Errorf("%s: %s\nwant %s", request, got, want)
		}
	}
}

// runJob starts a job on the second broker, and asks the first for its end.
func (c *twoBrokers) runJob(request string) (job backup.Job) {
	c.t.Helper()
	status, answer := do(c.ports[1].Config.Handler, "POST", pathBackups+"/jobs", request)
	if err := json.Unmarshal([]byte(answer), &job); err != nil || status != 200 {
		c.t.Fatalf("%s: %d %s", request, status, answer)
	}
	brokertest.Eventually(c.t, "the job ends", func() bool {
		job = get[backup.Job](c, "$G/backups/jobs/"+job.ID)
		return !job.Running
	})
	return job
}

func TestWithoutAStore(t *testing.T) {
	session(t, memoryBookies(t), `
		PUT $T/t => 204
		PUT $T/t/offload {"ledgerId":9} => 501 {"reason":"the brokers have no object store: set managedLedgerOffloadDriver
		GET $T/t/offload => 200 {"status":"NOT_RUN"
		POST $N/offloadPolicies {"s3ManagedLedgerOffloadBucket":"any"} => 204
		GET /admin/geminga/v1/backups => 501 {"reason":"the brokers have no object store
		POST /admin/geminga/v1/backups/jobs {"kind":"backup"} => 501`)
}

func TestOnlySuperusersReachBackups(t *testing.T) {
	newGuardedPort(t).run(`
		401 nobody GET /admin/geminga/v1/backups
		403 admin GET /admin/geminga/v1/backups
		403 admin GET /admin/geminga/v1/backups/offsets?only=acme
		403 admin POST /admin/geminga/v1/backups/jobs {"kind":"restore","backup":"b","only":"other","as":"acme"}
		501 root POST /admin/geminga/v1/backups/jobs {"kind":"backup"}
		403 consumer PUT $T/t/offload {"ledgerId":9}
		403 stranger PUT $T/t/offload {"ledgerId":9}
		501 admin PUT $T/t/offload {"ledgerId":9}`)
}

func TestAPolicyOnlyChoosesAmongTheStores(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, _, _ := startWithStores(t)
		c.must("PUT", "$T/t", "")
		for _, path := range []string{"$N/offloadPolicies", "$T/t/offloadPolicies"} {
			c.answers(strings.ReplaceAll(`
			POST @ {"managedLedgerOffloadBucket":"near"} => 204
			POST @ {"s3ManagedLedgerOffloadBucket":"archive","s3ManagedLedgerOffloadServiceEndpoint":"http://127.0.0.1:1"} => 204
			POST @ {"s3ManagedLedgerOffloadBucket":"far","s3ManagedLedgerOffloadCredentialSecret":"PLANTED"} => 204
			POST @ {"s3ManagedLedgerOffloadBucket":"mine"} => 412
			POST @ {"gcsManagedLedgerOffloadBucket":"mine"} => 412
			POST @ {"s3ManagedLedgerOffloadBucket":"archive","s3ManagedLedgerOffloadServiceEndpoint":"http://127.0.0.1:2"} => 412
			POST @ {"managedLedgerOffloadThresholdInBytes":"1G"} => 412
			GET @ => 200 {"s3ManagedLedgerOffloadBucket":"far"}`, "@", path))
		}
		c.answers(`PUT $N-new {"offload_policies":{"s3ManagedLedgerOffloadBucket":"mine"}} => 412`)
	})
}

func TestOffloadingOnRequest(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, near, far := startWithStores(t)
		c.must("PUT", "$T/t/subscription/s", "")
		c.must("POST", "$T/t/offloadPolicies", `{"s3ManagedLedgerOffloadBucket":"archive"}`)
		c.publish("t", 3)
		c.answers(`
		PUT $T/t/unload => 204
		GET $T/t/offload => 200 {"status":"NOT_RUN"
		PUT $T/t/offload {} => 400
		PUT $T/missing/offload {"ledgerId":9} => 404`)
		request := func(status string) (answer processStatus) {
			c.must("PUT", "$T/t/offload", `{"ledgerId":1000000,"entryId":0}`)
			brokertest.Eventually(t, "the status is "+status, func() bool {
				answer = get[processStatus](c, "$T/t/offload")
				return answer.Status == status
			})
			return answer
		}

		far.Always(storetest.Refuses)
		failed, stats := request("ERROR"), get[topicstats.Topic](c, "$T/t/stats")
		if !strings.Contains(failed.LastError, "403") || !strings.Contains(stats.OffloadError, "403") || stats.OffloadedStorageSize != 0 {
			t.Errorf("with a store that refuses: %+v, %+v", failed, stats.Offload)
		}

		far.SetFaults(nil)
		request("SUCCESS")
		stats = get[topicstats.Topic](c, "$T/t/stats")
		if stats.StorageSize == 0 || stats.OffloadedStorageSize != stats.StorageSize || stats.OffloadError != "" {
			t.Errorf("of %d bytes: %+v", stats.StorageSize, stats.Offload)
		}
		if ledgers := get[struct{ Ledgers []struct{ Offloaded bool } }](c, "$T/t/internalStats").Ledgers; !ledgers[0].Offloaded {
			t.Errorf("the ledgers are %+v", ledgers)
		}
		if len(far.Keys("ledgers/")) != 1 || len(near.Keys("")) != 0 {
			t.Errorf("the policy's store has %q, and the other %q", far.Keys(""), near.Keys(""))
		}
	})
}

func TestBadRequestsOnBackups(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, _, _ := startWithStores(t)
		c.answers(`
		POST $G/backups/jobs => 400
		POST $G/backups/jobs {"kind":"copy"} => 400
		POST $G/backups/jobs {"kind":"restore"} => 400
		POST $G/backups/jobs {"kind":"restore","backup":"b","topic":"t"} => 400
		POST $G/backups/jobs {"kind":"restore","backup":"b","only":"a/b","as":"c"} => 400
		POST $G/backups/jobs {"kind":"prune","olderThanSeconds":-1} => 400
		POST $G/backups/jobs {"kind":"backup","store":"other"} => 412
		GET $G/backups?store=other => 412
		GET $G/backups/jobs/none => 404
		GET $G/backups => 200 {"store":"near","cluster":"uuid","backups":[],"holds":[]}`)
	})
}

func TestEveryBrokerTellsOfBackups(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, near, _ := startWithStores(t)
		c.must("PUT", "$T/t/subscription/s", "")
		c.publish("t", 3)
		taken := c.runJob(`{"kind":"backup"}`)
		if taken.Error != "" || taken.Backup.Partitions != 1 {
			t.Fatalf("%+v", taken)
		}
		near.Always(storetest.Refuses)
		if failed := c.runJob(`{"kind":"backup"}`); !strings.Contains(failed.Error, "403") {
			t.Errorf("with a store that refuses: %+v", failed)
		}
		if status := get[backup.Status](c, "$G/backups/status"); status.Last.ID != taken.Backup.ID || status.LastError == "" {
			t.Errorf("the status is %+v", status)
		}
		brokertest.Eventually(t, "the overview has the age of the backup, and the failure", func() bool {
			shown := get[overview.Cluster](c, "$G/overview")
			return shown.Backups.Last == taken.Backup.Time.UnixMilli() && strings.Contains(fmt.Sprint(shown.Warnings), "403")
		})
	})
}
