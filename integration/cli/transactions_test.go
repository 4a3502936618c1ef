package cli

import (
	"fmt"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	plog "github.com/apache/pulsar-client-go/pulsar/log"

	"geminga/integration/internal/testkit"
)

func TestAnOpenTransactionIsShownAndAborted(t *testing.T) {
	t.Parallel()
	p, url := testkit.StartStandalone(t, "transactionCoordinatorEnabled=true")
	b := newUser(t, "GEMINGA_URL=http://"+p.HTTP)
	client := testkit.Must[pulsar.Client](t)(pulsar.NewClient(pulsar.ClientOptions{
		URL: url, EnableTransaction: true, Logger: plog.DefaultNopLogger(),
	}))
	defer client.Close()
	producer := testkit.Must[pulsar.Producer](t)(client.CreateProducer(pulsar.ProducerOptions{Topic: "held", DisableBatching: true}))
	open := testkit.Must[pulsar.Transaction](t)(client.NewTransaction(3 * time.Hour))
	testkit.Must[pulsar.MessageID](t)(producer.Send(t.Context(), &pulsar.ProducerMessage{
		Payload: []byte("aborted"), Transaction: open,
	}))
	id := fmt.Sprint(open.GetTxnID().MostSigBits, ":", open.GetTxnID().LeastSigBits)
	b.run(0, "", "produce", "held", "plain")
	b.follow([]step{
		{
			command: "geminga transactions list",
			output:  "ID  STATE  AGE  TIMEOUT  ROLE  TRANSACTIONAL ID  HOLDS\n" + id + "  open  …  3h  -  -  public/default/held\n",
		},
		{
			command: "geminga transactions show " + id,
			output:  "Transaction  " + id + "\nState  open\n…\ntopic  public/default/held  …:0\n",
		},
		{command: "geminga transactions abort --yes " + id, output: "Aborted the transaction " + id + ".\n"},
		{command: "geminga transactions show " + id, output: "…\nState  aborted\nEnded by  admin\n…\n"},
		{command: "geminga transactions list", output: "No transaction is open.\n"},
	})
	b.prints("plain\n", "consume", "held", "s", "--drain")
	b.run(3, "", "transactions", "show", "(15,999)")
	b.run(2, "", "transactions", "show", "seven")
}
