package kafka_test

import (
	"encoding/binary"
	"net"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// consumerTests run twice: as they are, and with each Fetch served by a broker in another rack than the owner's.
var consumerTests = []func(*testing.T){
	TestFetchWaitsForAnyPartition,
	TestFetchKeepsItsLimitsAndStarvesNoPartition,
	TestOffsetsOfAPartition,
	TestATopicOfPulsarsClientsIsAKafkaTopic,
	TestFetchKeepsTheDispatchRateOfATopic,
	TestAConsumerThatIsBehindGetsEachBatchAndMaySeek,
	TestAStoreThatHangsHoldsUpOnlyOldRecords,
	TestASessionNamesOnlyThePartitionsWithNews,
	TestASessionRefusesWhatIsNotItsNextRequest,
	TestAnIdlePartitionOfASessionLosesItsPermission,
	TestRandomSessionsMissNoRecord,
	TestRandomTransactionsOfBothProtocolsInFetch,
	TestOpenTransactionInKafkasRequests,
	TestRefusedTransactionalBatches,
	TestAFetchServesTheTenantThatIsWithinItsRate,
	TestDeletedTopicsStayAwayUnderTheirClients,
	TestRetentionSparesTheLastValuesOfACompactedTopic,
	TestDeleteRecordsAndLogDirs,
	TestAuditRecordsNameValuesAndRefusals,
	TestOnlyTheCopyWritesUntilTheSwitch,
	TestAClosedTopicTakesNothing,
	TestADenialOrADeletionStopsOpenConnections,
	TestQuotasHoldBackAClientThatDoesNotWait,
	TestEveryVersionOfProduceAndFetch,
	TestTheConfigsOfRecordsAct,
	TestAnIDNeverNamesALaterTopic,
	TestDataRequestsAsEveryRole,
	TestRevokedRolesLoseTheirOpenPartitions,
}

// ownerOnlyTests fetch too, but are about something that a nearby broker does not share. Each has the reason.
var ownerOnlyTests = map[string]string{
	"TestPermissionsOfAdministration":                  "it counts the brokers, and fetches only to see what was changed",
	"TestEveryAdvertisedVersionIsAnswered":             "its fetches name no partition",
	"TestFetchFromSlowBookiesAnswersWithWhatItHas":     "only an owner reads the partitions of a Fetch one after another",
	"TestAnOverdueFetchHoldsNoNewRecordBack":           "the same",
	"TestBacklogsTakeTurnsAndHoldNoNewRecordBack":      "nearby, they take turns in a budget, which has a test of its own",
	"TestConsumersThatAreNearEachOtherShareTheirReads": "a nearby broker has no cache of entries",
	"TestAnswersKeepTheOrderOfRequests":                "it needs Produce and Fetch on one connection",
	"TestTheOtherLimitsOfATenantAreNamed":              "it counts connections, of which such a consumer has two",
}

const relayedRun = "TestThroughANearbyBroker"

func TestThroughANearbyBroker(t *testing.T) {
	for _, test := range consumerTests {
		t.Run(nameOf(test), func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}

func nameOf(test func(*testing.T)) string {
	full := runtime.FuncForPC(reflect.ValueOf(test).Pointer()).Name()
	return full[strings.LastIndex(full, ".")+1:]
}

// listedConsumerTests has the names of consumerTests. The tests use it, so it cannot be initialized with them.
var listedConsumerTests []string

func TestMain(m *testing.M) {
	for _, test := range consumerTests {
		listedConsumerTests = append(listedConsumerTests, nameOf(test))
	}
	m.Run()
}

// watchedConn fails a test that fetches and is in neither list, so that no new one leaves the second path out.
type watchedConn struct {
	net.Conn
	t testing.TB
}

func (c watchedConn) Write(b []byte) (int, error) {
	name, _, _ := strings.Cut(c.t.Name(), "/")
	isFetch := len(b) > 6 && int(binary.BigEndian.Uint32(b)) == len(b)-4 && kmsg.Key(binary.BigEndian.Uint16(b[4:])) == kmsg.Fetch
	if isFetch && !slices.Contains(listedConsumerTests, name) && ownerOnlyTests[name] == "" {
		c.t.Errorf("%s fetches: add it to consumerTests or to ownerOnlyTests", name)
	}
	return c.Conn.Write(b)
}
