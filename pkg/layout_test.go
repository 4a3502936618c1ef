package pkg

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// The map of the packages: what each may import of ours, whether it may start goroutines, and whether it may hold
// locks. The test fails when the code leaves it. Growing it is fine when the direction stays: an upper package imports a
// lower one, never the reverse.
type rules struct {
	imports    string // the names of our packages, which are unique
	goroutines bool
	locks      bool
}

var layout = map[string]rules{
	"broker": {
		"access archive auth authz backlogcache backup balancer catalog entrycache entryformat eventloop gate groupoffsets ingress " +
			"ledger ledgerlist lifecycle managedledger metadata metastore naming ownership packages peerclients policy " +
			"refusal replicator scalable schema serving sharedlog stats sweep tiering topic tracing transactions txn " +
			"versionedkey", true, true,
	},
	"broker/backup": {
		"archive cut gate jobs ledger ledgerlist manifest metadata metastore naming objectstore restore sharedlog tiering", true, true,
	},
	"broker/backup/cut": {
		"archive cursor groupoffsets jobs ledger ledgerlist manifest metadata metastore naming schema statelog subjects " +
			"topic txnstate", false, true,
	},
	"broker/backup/gate":     {"ledger metadata sharedlog versionedkey", false, true},
	"broker/backup/manifest": {"archive ledger ledgerlist metadata objectstore recordcodec", false, false},
	"broker/backup/restore": {
		"access acl authz catalog cursor cut ledger ledgerlist manifest metadata naming offsetgap policy schema subjects " +
			"subscription topic txnstate", false, false,
	},
	"broker/tiering": {
		"archive clusteruuid jobs ledger ledgerlist metadata metastore objectstore offload policy sharedlog", true, true,
	},

	"broker/balance":  {"", false, false},
	"broker/balancer": {"balance catalog jobs ledger lifecycle metadata metastore naming ownership serving", true, true},
	"broker/catalog": {
		"access acl auth authz cursor jobs layout ledger lifecycle logerror managedledger metadata metastore naming " +
			"policy refusal schema schemabridge topic", true, true,
	},
	"broker/gateway":      {"auth authz client health naming origin pulsarpb", false, false},
	"broker/groupoffsets": {"kafkareaders metadata", false, true},
	"broker/ingress":      {"entryformat eventloop jobs lifecycle loglimit metastore serving topic", false, true},
	"broker/kafkaadmin":   {"auth authz naming ownership", false, false},
	"broker/lifecycle":    {"ledger schema", false, false},
	"broker/membership":   {"bookieclient cluster clusteruuid lifetime metadata ownership", true, true},
	"broker/metastore":    {"jobs lifecycle metadata schema versionedkey", false, false},
	"broker/ownership":    {"catalog jobs ledger lifecycle metadata metastore naming series", true, true},
	"broker/roster":       {"lifetime metadata metastore ownership", false, true},
	"broker/replicator": {
		"adminclient auth catalog certs client entryformat executor jobs kafkabatch ledger metadata metastore naming " +
			"protocol pulsarpb refusal replication schema schemabridge schemaid series serving subscription topic topicstats", true, true,
	},
	"broker/serving": {
		"archive auth authz backlogcache catalog compaction entrycache entryformat executor groupoffsets jobs kafkabatch keyshared " +
			"kafkaimport kafkareaders ledger ledgerlist lifecycle logerror managedledger metastore naming numbering offload " +
			"offsetgap offsetlog ownership policy pulsarpb ratelimit refusal replication schema schemabridge series sharedlog " +
			"sharepartition subscription tiering topic topicstats txn txnbuffer", true, true,
	},
	"broker/stats": {
		"auth backlogcache balance balancer entrycache executor ingress kafkareaders managedledger metadata naming ownership " +
			"schema series serving sweep topic topicstats versionedkey", false, true,
	},
	"broker/sweep": {"catalog jobs kafkareaders lifecycle metadata metastore naming ownership serving topic", true, true},
	"broker/statelog": {
		"catalog executor jobs ledger lifecycle logerror managedledger metadata naming ownership sharedlog versionedkey", true, true,
	},

	"broker/scalable": {
		"catalog jobs layout lifecycle metastore naming ownership refusal series serving topicstats", true, true,
	},
	"cli/segments":               {"adminclient naming session units", false, false},
	"messaging/layout":           {"naming", false, false},
	"frontend/admin/scalableapi": {"layout naming scalable topicstats", false, false},

	"broker/packages":            {"archive jobs ledger ledgerlist metadata metastore naming refusal sharedlog", false, true},
	"cli/packages":               {"session units", false, false},
	"frontend/admin/functions":   {"health packages textfile", false, false},
	"frontend/admin/entryheader": {"serving", false, false},
	"frontend/admin/schemajson":  {"protofile schema", false, false},

	"broker/peerclients": {"metadata metastore", true, true},

	"cli": {
		"backups configs doctor groups manage messages migrate monitor packages policies regions rights segments session", false, false,
	},
	"cli/backups":  {"adminclient naming session terminal units", false, true},
	"cli/brokers":  {"adminclient client contexts naming session", false, false},
	"cli/configs":  {"adminclient naming session", false, false},
	"cli/doctor":   {"adminclient jobs monitor selfreport session terminal units", false, false},
	"cli/groups":   {"adminclient session terminal units", false, false},
	"cli/contexts": {"certs textfile", false, false},
	"cli/manage": {
		"adminclient configs contexts naming protofile session terminal textfile units", true, false,
	},
	"cli/messages": {
		"adminclient brokers client naming pulsarpb schemacodec schemaid session terminal textfile units", true, true,
	},
	"cli/migrate": {
		"adminclient brokers contexts kafkaclient kafkamove migration registrycopy session terminal units", false, false,
	},
	"cli/monitor":  {"adminclient session terminal units", false, false},
	"cli/policies": {"adminclient session units", false, false},
	"cli/regions":  {"adminclient session textfile units", false, false},
	"cli/rights":   {"acl adminclient naming quota session textfile units", false, false},
	"cli/session":  {"adminclient contexts naming terminal textfile units", true, false},
	"cli/terminal": {"", true, true},
	"cli/units":    {"", false, false},

	"frontend/admin": {
		"access accessapi acl auth authz backup balancer broker browse catalog checkup entryformat entryheader functions " +
			"health inventory jobs kafkaadmin kafkagroups layout ledger lifecycle managedledger manifest naming offload " +
			"origin overview ownership packages policy protofile quota refusal replication replicator restore roster scalable " +
			"scalableapi schema schemajson scram selfreport serving sharepartition stats subscription textfile tiering topic " +
			"topicstats transactions txn txnstate", true, false,
	},
	"broker/transactions": {
		"auth authz catalog jobs lifecycle metadata naming ownership recordcodec series sharedlog statelog txn txnstate " +
			"versionedkey", true, true,
	},
	"broker/transactions/txnstate": {"recordcodec", false, false},

	"frontend/admin/browse": {
		"entryformat jobs kafkabatch ledger managedledger protoscan pulsarpb schema schemacodec schemaid", true, false,
	},
	"frontend/admin/inventory": {
		"authz catalog jobs kafkareaders naming ownership policy schema serving stats topic topicstats", true, true,
	},
	"frontend/admin/checkup":     {"bookieclient catalog inventory naming ownership policy selfreport", true, false},
	"frontend/admin/kafkagroups": {"auth authz catalog inventory jobs kafkaadmin naming serving", false, false},
	"frontend/admin/overview":    {"authz bookieclient health inventory ownership roster stats", true, true},
	"frontend/console":           {"health", false, false},
	"frontend/kafka": {
		"accessadmin acl auth authz broker catalog catchup coordinator entryformat eventloop fetchsession group groupconfig " +
			"ingress jobs kafkaadmin kafkabatch kafkaimport kafkareaders ledger lifecycle logerror metadata metastore naming " +
			"offsetlog operate ownership policy quorum quota refusal schema schemabridge scram serving sharing statelog topic " +
			"topicconfig transactions txn txnbuffer txnstate", true, true,
	},
	"frontend/kafka/coordinator": {
		"auth authz backup group groupoffsets kafkareaders manifest metadata naming statelog versionedkey", true, true,
	},
	"frontend/kafka/catchup":      {"", false, false},
	"frontend/kafka/fetchsession": {"lifetime offsetlog", false, true},
	"frontend/kafka/group":        {"recordcodec", false, false},
	"frontend/kafka/operate": {
		"auth authz catalog coordinator group kafkaadmin naming policy sharing topicconfig", false, false,
	},
	"frontend/kafka/quorum":      {"bookieclient", false, false},
	"frontend/kafka/topicconfig": {"kafkabatch kafkaimport policy", false, false},
	"frontend/pulsar": {
		"auth authz broker catalog entryformat eventloop executor ingress jobs kafkabatch keyshared layout ledger " +
			"lifecycle logerror metadata metastore naming ownership peerclients protocol pulsarpb refusal replication " +
			"scalable schema schemabridge schemacodec schemaid serving statelog subscription topic tracing transactions txn txnstate", true, true,
	},
	"frontend/restproducer": {"authz client gateway health naming pulsarpb schema schemacodec schemaid textfile", false, true},
	"frontend/websocket":    {"auth authz client gateway health naming pulsarpb", true, true},

	"messaging/archive":     {"entrycache entryformat kafkabatch ledger ledgerlist objectstore", true, true},
	"messaging/offload":     {"ledger ledgerlist policy", false, false},
	"messaging/compaction":  {"entryformat kafkabatch ledger pulsarpb", false, false},
	"messaging/entryformat": {"protoscan pulsarpb", false, false},
	"messaging/idempotence": {"", false, false},
	"messaging/kafkabatch":  {"entryformat protoscan pulsarpb schemaid", false, false},
	"messaging/kafkaimport": {"kafkabatch", false, false},
	"messaging/managedledger": {
		"backlogcache cursor entrycache executor invariant ledger ledgerlist logerror metadata offsetgap series sharedlog " +
			"versionedkey", false, true,
	},
	"messaging/managedledger/cursor": {
		"entrycache executor invariant ledger ledgerlist logerror metadata naming sharedlog versionedkey", false, false,
	},
	"messaging/managedledger/backlogcache": {"entrycache invariant ledger sharedbuf sparemem", false, true},
	"messaging/managedledger/entrycache":   {"executor ledger logerror", false, true},
	"messaging/managedledger/ledgerlist":   {"ledger logerror metadata offsetgap recordcodec", false, false},
	"messaging/managedledger/logerror":     {"ledger", false, false},
	"messaging/managedledger/sharedlog":    {"backlogcache entrycache executor ledger ledgerlist logerror series tracing", false, true},
	"messaging/managedledger/versionedkey": {"executor ledger logerror metadata", false, false},
	"messaging/naming":                     {"", false, false},
	"messaging/conversions":                {"kafkabatch ledger", false, true},
	"messaging/kafkareaders":               {"entryformat executor ledger managedledger offsetgap offsetlog series", false, true},
	"messaging/numbering":                  {"entryformat ledger", false, true},
	"messaging/offsetlog":                  {"executor kafkabatch ledger logerror managedledger numbering offsetgap", false, true},
	"messaging/offsetgap":                  {"", false, false},
	"messaging/pendingack":                 {"ledger txn", false, false},
	"messaging/policy":                     {"schema", false, false},
	"messaging/protocol":                   {"protoscan pulsarpb", false, false},
	"messaging/replication":                {"entrycopy entryformat ledger protoscan pulsarpb", false, false},
	"messaging/schema":                     {"metadata naming pulsarpb schemaid", false, true},
	"messaging/dedup": {
		"bounds cursor entryformat ledger ledgerlist logerror managedledger metadata refusal", false, false,
	},
	"messaging/keyshared":   {"entryformat invariant ledger murmur3 refusal", false, false},
	"messaging/participant": {"executor txn", false, false},
	"messaging/ratelimit":   {"", false, false},
	"messaging/refusal":     {"", false, false},
	"messaging/subscription": {
		"bounds cursor entryformat executor invariant kafkabatch keyshared ledger logerror managedledger murmur3 " +
			"participant pendingack ratelimit refusal ring series sharedbuf sharepartition topicstats txn txnbuffer", false, false,
	},
	"messaging/topicstats": {"cursor kafkareaders managedledger naming offsetgap replication series txn", false, false},
	"messaging/topic": {
		"bounds cursor dedup entryformat executor idempotence invariant kafkabatch kafkaimport kafkareaders ledger " +
			"ledgerlist logerror managedledger metadata naming numbering offload offsetgap offsetlog participant pulsarpb ratelimit " +
			"refusal replication ring series sharedbuf sharepartition subscription topicstats tracing txn txnbuffer", false, false,
	},
	"messaging/txn":         {"", false, false},
	"messaging/txnbuffer":   {"ledger txn", false, true},
	"messaging/schemacodec": {"jsondef pulsarpb schemaid textfile", false, false},

	"broker/schemabridge": {
		"conversions kafkabatch metastore naming protofile schema schemacodec schemaid subjects", false, true,
	},
	"broker/subjects": {"jsondef metadata metastore naming protofile schema schemaid", false, true},
	"frontend/schemaregistry": {
		"auth authz metadata metastore origin schema schemabridge schemaid subjects textfile", false, false,
	},
	"messaging/jsondef":   {"", false, false},
	"messaging/protofile": {"", false, false},
	"messaging/schemaid":  {"", false, false},

	"observe/health":    {"", true, false},
	"observe/series":    {"", false, true},
	"observe/telemetry": {"series textfile tracing", true, true},
	"observe/tracing":   {"ledger", false, false},

	"remote/adminclient":  {"acl naming offsetgap quota selfreport", false, false},
	"remote/client":       {"entryformat murmur3 naming protocol protoscan pulsarpb", true, true},
	"remote/entrycopy":    {"entryformat kafkabatch protoscan", false, false},
	"remote/kafkaclient":  {"certs javastore kafkabatch kafkaimport textfile", true, true},
	"remote/kafkamove":    {"acl jobs kafkabatch kafkaclient kafkaimport migration registrycopy", true, true},
	"remote/registrycopy": {"jobs", false, false},
	"remote/migration":    {"adminclient client entrycopy entryformat naming pulsarpb verification", true, true},
	"remote/verification": {"adminclient client entrycopy entryformat naming pulsarpb", false, false},

	"frontend/kafka/groupconfig": {"metadata metastore topicconfig", false, true},
	"frontend/kafka/sharing": {
		"auth authz broker catalog coordinator group groupconfig groupoffsets jobs kafkaadmin kafkabatch kafkareaders lifecycle " +
			"metastore naming offsetlog policy refusal serving sharepartition sharestate topicconfig", false, true,
	},
	"messaging/sharepartition": {
		"jobs kafkabatch kafkareaders ledger offsetlog series sharestate topicstats txnbuffer", false, true,
	},
	"messaging/sharestate": {"", false, false},

	"broker/access":              {"acl jobs metadata metastore naming quota scram", false, true},
	"frontend/admin/accessapi":   {"access acl auth authz catalog naming quota scram", false, false},
	"frontend/kafka/accessadmin": {"access acl auth authz catalog quota scram", false, false},

	"security/acl":    {"naming", false, false},
	"security/quota":  {"", false, true},
	"security/scram":  {"", false, false},
	"security/auth":   {"acl scram textfile", true, true},
	"security/authz":  {"acl auth naming policy", false, false},
	"security/certs":  {"selfreport textfile", true, false},
	"security/mtls":   {"certs lifetime rawconn", true, true},
	"security/origin": {"", false, false},

	"security/javastore": {"", false, false},

	"storage/bookie": {
		"bookiepb bookierpc clusteruuid datadir fault journal ledger lifetime metadata metagroup meters mtls offline " +
			"peers placement raftnode readlane reclaim replica selfreport settings vfs", true, true,
	},
	"storage/bookie/datadir":    {"bookiepb clusteruuid fault journal ledger settings vfs", false, true},
	"storage/bookie/fault":      {"bookiepb bookierpc journal ledger vfs", false, true},
	"storage/bookie/grouplog":   {"fault groupstate journal ledger metadata raftnode runindex sharedbuf", false, true},
	"storage/bookie/groupstate": {"fault journal ledger peers runindex vfs", false, true},
	"storage/bookie/mend": {
		"bookiepb datadir fault grouplog groupstate journal ledger lifetime metadata meters peers placement raftnode " +
			"runindex settings sharedbuf vfs", true, true,
	},
	"storage/bookie/metagroup": {"datadir fault ledger lifetime metadata peers placement raftnode settings", true, true},
	"storage/bookie/meters":    {"ledger series", false, false},
	"storage/bookie/offline": {
		"datadir fault grouplog groupstate journal ledger metadata metagroup raftnode runindex settings vfs", false, false,
	},
	"storage/bookie/peers": {
		"bookiepb bookierpc datadir fault ledger lifetime metadata mtls placement rawconn readlane settings vfs", true, true,
	},
	"storage/bookie/placement": {"bookiepb ledger metadata", false, false},
	"storage/bookie/raftnode":  {"bookiepb datadir fault journal ledger lifetime peers settings vfs", true, true},
	"storage/bookie/reclaim":   {"fault groupstate journal ledger lifetime runindex vfs", false, false},
	"storage/bookie/replica": {
		"bookiepb bookierpc bulk datadir fault grouplog groupstate journal ledger lifetime mend metadata meters peers " +
			"placement raftnode reclaim runindex settings sharedbuf tracing vfs", true, true,
	},
	"storage/bookie/runindex": {"fault journal ledger vfs", false, false},
	"storage/bookie/settings": {"bookiepb selfreport tracing vfs", false, false},
	"storage/bookieclient":    {"bookiepb bookierpc clusteruuid ledger lifetime metadata rawconn readlane series tracing", true, true},
	"storage/bookierpc":       {"bookiepb ledger metadata", true, false},
	"storage/journal":         {"readgate series sharedbuf vfs", true, true},
	"storage/ledger":          {"invariant", false, false},
	"storage/metadata":        {"invariant ledger", false, false},
	"storage/objectstore":     {"", true, true},
	"storage/readgate":        {"ring", false, true},
	"storage/readlane":        {"bookiepb bulk rawconn sharedbuf", true, true},
	"storage/vfs":             {"", true, true},

	"sys/bulk":        {"", false, true},
	"sys/cluster":     {"clusteruuid textfile", true, true},
	"sys/clusteruuid": {"", false, true},
	"sys/eventloop":   {"invariant loglimit", true, true},
	"sys/bounds":      {"", false, false},
	"sys/ring":        {"", false, false},
	"sys/executor":    {"invariant", true, true},
	"sys/invariant":   {"", false, false},
	"sys/jobs":        {"", true, true},
	"sys/lifetime":    {"", true, true},
	"sys/loglimit":    {"", false, true},
	"sys/murmur3":     {"", false, false},
	"sys/protoscan":   {"", false, false},
	"sys/selfreport":  {"", false, false},
	"sys/sharedbuf":   {"invariant", false, true},
	"sys/sparemem":    {"", false, false},
	"sys/rawconn":     {"", false, true},
	"sys/textfile":    {"", false, false},
	"sys/recordcodec": {"", false, false},

	"testkit/authtest":   {"acl auth", false, false},
	"testkit/avrotest":   {"", false, false},
	"testkit/bookietest": {"invariant ledger metadata", true, true},
	"testkit/brokertest": {
		"balancer bookietest broker bubble catalog entryformat eventloop ingress jobs metadata naming ownership policy " +
			"protocol pulsar pulsarpb serving stats topicstats txn versionedkey", true, true,
	},
	"testkit/bubble":      {"", false, true},
	"testkit/gatewaytest": {"auth authtest authz bookietest brokertest bubble client gateway naming policy", false, false},
	"testkit/entrytest":   {"entryformat pulsarpb", false, false},
	"testkit/seeds":       {"", false, false},
	"testkit/logtest":     {"bookietest bubble cursor entrycache executor ledger ledgerlist managedledger metadata", false, true},
	"testkit/kafkatest":   {"", false, false},

	"model":               {"", false, false},
	"testkit/otlptest":    {"", false, true},
	"testkit/simdisk":     {"vfs", false, true},
	"testkit/storetest":   {"objectstore", false, true},
	"testkit/storagetest": {"journal ledger lifetime vfs", true, true},
}

const (
	maxFileLines = 700
	maxFuncLines = 100
)

// source is one parsed non-generated Go file.
type source struct {
	path string
	test bool
	file *ast.File
	fset *token.FileSet
}

func parsePackage(t *testing.T, dir string) []source {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		t.Fatal(err)
	}
	var out []source
	for _, name := range names {
		fset := token.NewFileSet()
		f, err := parser.ParseFile(fset, name, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, source{name, strings.HasSuffix(name, "_test.go"), f, fset})
	}
	return out
}

func eachPackage(t *testing.T, check func(t *testing.T, name string, files []source)) {
	t.Helper()
	err := filepath.WalkDir(".", func(dir string, e os.DirEntry, err error) error {
		if err != nil || !e.IsDir() || dir == "." {
			return err
		}
		if e.Name() == "testdata" {
			return filepath.SkipDir
		}
		if files := parsePackage(t, dir); len(files) > 0 {
			t.Run(dir, func(t *testing.T) { check(t, filepath.ToSlash(dir), files) })
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestPackagesAreOnTheMap(t *testing.T) {
	eachPackage(t, func(t *testing.T, name string, _ []source) {
		if _, ok := layout[name]; !ok {
			t.Errorf("pkg/%s is not in the layout table", name)
		}
	})
	for name := range layout {
		if _, err := os.Stat(name); err != nil {
			t.Errorf("the layout table has %s, the tree has not", name)
		}
	}
}

func TestImportsGoDownThePath(t *testing.T) {
	eachPackage(t, func(t *testing.T, name string, files []source) {
		for _, s := range files {
			if s.test {
				continue
			}
			for _, imp := range s.file.Imports {
				path, _ := strconv.Unquote(imp.Path.Value)
				ours, ok := strings.CutPrefix(path, "geminga/")
				if ok && !slices.Contains(strings.Fields(layout[name].imports), filepath.Base(ours)) {
					t.Errorf("%s imports %s, which pkg/%s may not", s.path, path, name)
				}
				if strings.HasPrefix(path, "go.opentelemetry.io/otel/sdk") && name != "observe/telemetry" && name != "testkit/bookietest" {
					t.Errorf("%s imports the OpenTelemetry SDK; packages take the API through Options", s.path)
				}
			}
		}
	})
}

func TestOnlyAFrontEndKnowsItsProtocol(t *testing.T) {
	owners := map[string]string{"protocol": "frontend/pulsar"}
	for name := range layout {
		if parts := strings.Split(name, "/"); parts[0] == "frontend" {
			owners[filepath.Base(name)] = "frontend/" + parts[1]
		}
	}
	for name, r := range layout {
		for imported := range strings.FieldsSeq(r.imports) {
			if (name == "remote/client" || name == "broker/replicator") && imported == "protocol" { // the other end of that protocol
				continue
			}
			if owner := owners[imported]; !strings.HasPrefix(name, owner) && !strings.HasPrefix(name, "testkit/") {
				t.Errorf("%s imports %s, which is only for %s", name, imported, owner)
			}
		}
	}
}

func TestDaemonsLinkNoTestCode(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), "go", "list", "-deps", "../cmd/...").CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for path := range strings.FieldsSeq(string(out)) {
		if strings.HasPrefix(path, "geminga/pkg/testkit/") {
			t.Errorf("a command links %s", path)
		}
	}
}

func TestTheCommandLineLinksNoBroker(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), "go", "list", "-deps", "../cmd/geminga").CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, path := range regexp.MustCompile(`geminga/pkg/(broker|frontend|storage|observe)\S*`).FindAllString(string(out), -1) {
		t.Errorf("geminga links %s", path)
	}
}

func TestEveryPackageHasADoc(t *testing.T) {
	eachPackage(t, func(t *testing.T, name string, files []source) {
		for _, s := range files {
			if filepath.Base(s.path) == "doc.go" {
				if s.file.Doc == nil || len(s.file.Doc.Text()) < 200 {
					t.Errorf("%s: the package comment says too little", s.path)
				}
				return
			}
		}
		t.Errorf("pkg/%s has no doc.go", name)
	})
}

func TestSizes(t *testing.T) {
	eachPackage(t, func(t *testing.T, _ string, files []source) {
		for _, s := range files {
			if s.test {
				continue
			}
			if n := s.fset.File(s.file.Pos()).LineCount(); n > maxFileLines {
				t.Errorf("%s has %d lines, at most %d are allowed", s.path, n, maxFileLines)
			}
			for _, d := range s.file.Decls {
				if f, ok := d.(*ast.FuncDecl); ok {
					checkFunc(t, s, f)
				}
			}
		}
	})
}

func checkFunc(t *testing.T, s source, f *ast.FuncDecl) {
	t.Helper()
	if n := s.fset.Position(f.End()).Line - s.fset.Position(f.Pos()).Line + 1; n > maxFuncLines {
		t.Errorf("%s: %s has %d lines, at most %d are allowed", s.path, f.Name.Name, n, maxFuncLines)
	}
	if f.Name.Name == "init" && f.Recv == nil {
		t.Errorf("%s: init is not allowed", s.path)
	}
}

// A goroutine is started by a go statement or by the Go method of a wait group or error group.
func TestGoroutinesAndLocksStayWhereTheMapSays(t *testing.T) {
	eachPackage(t, func(t *testing.T, name string, files []source) {
		for _, s := range files {
			if s.test {
				continue
			}
			ast.Inspect(s.file, func(n ast.Node) bool {
				if what := starts(n); what != "" && !layout[name].goroutines {
					t.Errorf("%s: %s", s.fset.Position(n.Pos()), what)
				}
				if sel, ok := n.(*ast.SelectorExpr); ok && isLock(sel) && !layout[name].locks {
					t.Errorf("%s: a lock", s.fset.Position(n.Pos()))
				}
				return true
			})
		}
	})
}

func starts(n ast.Node) string {
	switch n := n.(type) {
	case *ast.GoStmt:
		return "a go statement"
	case *ast.CallExpr:
		if sel, ok := n.Fun.(*ast.SelectorExpr); ok && sel.Sel.Name == "Go" {
			return "a call of Go"
		}
	}
	return ""
}

func isLock(sel *ast.SelectorExpr) bool {
	x, ok := sel.X.(*ast.Ident)
	return ok && x.Name == "sync" && (sel.Sel.Name == "Mutex" || sel.Sel.Name == "RWMutex")
}

// A test that runs in a bubble may sleep: its time is virtual. A lock may be embedded in the anonymous struct of
// a field that groups what it guards (mu struct{ sync.Mutex; … }), not in a type, whose method set it would join.
func TestNoSleepsAndNoEmbeddedLocks(t *testing.T) {
	eachPackage(t, func(t *testing.T, name string, files []source) {
		for _, s := range files {
			virtual := s.test && (importsPackage(s.file, "geminga/pkg/testkit/bubble") || importsPackage(s.file, "testing/synctest"))
			ast.Inspect(s.file, func(n ast.Node) bool {
				if sel, ok := n.(*ast.SelectorExpr); ok {
					switch what := fmt.Sprint(sel.X, ".", sel.Sel); {
					case what == "time.Sleep" && !virtual:
						t.Errorf("%s: time.Sleep", s.fset.Position(n.Pos()))
					case what == "synctest.Test" && name != "testkit/bubble":
						t.Errorf("%s: bubble.Test survives the race detector", s.fset.Position(n.Pos()))
					}
				}
				if spec, ok := n.(*ast.TypeSpec); ok {
					checkNoEmbeddedLock(t, s, spec)
				}
				return true
			})
		}
	})
}

func checkNoEmbeddedLock(t *testing.T, s source, spec *ast.TypeSpec) {
	t.Helper()
	st, ok := spec.Type.(*ast.StructType)
	if !ok {
		return
	}
	for _, f := range st.Fields.List {
		if sel, ok := f.Type.(*ast.SelectorExpr); ok && len(f.Names) == 0 && isLock(sel) {
			t.Errorf("%s: %s embeds a lock", s.fset.Position(f.Pos()), spec.Name)
		}
	}
}

func importsPackage(f *ast.File, path string) bool {
	return slices.ContainsFunc(f.Imports, func(i *ast.ImportSpec) bool { return i.Path.Value == strconv.Quote(path) })
}

// logCalls are the methods of slog.Logger, and our own functions that pass a message on to them.
var logCalls = regexp.MustCompile(`^((Debug|Info|Warn|Error)(Context)?|Log|LogAttrs|warn\w*)$`)

// capitalized matches a first word such as "Topic", and not one such as "TLS" or "OpenID".
var capitalized = regexp.MustCompile(`^"([A-Z][a-z]*)\b`)

// logNames may begin a log message. Operators select the audit log by the message "Audit".
var logNames = []string{"Audit", "Kafka", "Pulsar", "Raft"}

func TestLogMessagesBeginInLowerCase(t *testing.T) {
	for _, root := range []string{".", "../cmd"} {
		err := filepath.WalkDir(root, func(dir string, e os.DirEntry, err error) error {
			if err != nil || !e.IsDir() {
				return err
			}
			for _, s := range parsePackage(t, dir) {
				if !s.test {
					checkLogMessages(t, s)
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

func checkLogMessages(t *testing.T, s source) {
	t.Helper()
	for n := range ast.Preorder(s.file) {
		call, ok := n.(*ast.CallExpr)
		if !ok {
			continue
		}
		sel, ok := call.Fun.(*ast.SelectorExpr)
		if !ok || !logCalls.MatchString(sel.Sel.Name) || slices.Contains([]string{"http", "status"}, fmt.Sprint(sel.X)) {
			continue
		}
		text := firstString(call)
		if m := capitalized.FindStringSubmatch(text); m != nil && !slices.Contains(logNames, m[1]) {
			t.Errorf("%s: the log message %s begins with a capital", s.fset.Position(call.Pos()), text)
		}
	}
}

func firstString(call *ast.CallExpr) string {
	for _, arg := range call.Args {
		for n := range ast.Preorder(arg) {
			if lit, ok := n.(*ast.BasicLit); ok && lit.Kind == token.STRING {
				return lit.Value
			}
		}
	}
	return ""
}

func TestAnIfHidesNoChangeOfState(t *testing.T) {
	eachPackage(t, func(t *testing.T, _ string, files []source) {
		for _, s := range files {
			ast.Inspect(s.file, func(n ast.Node) bool {
				if statement, ok := n.(*ast.IfStmt); ok && statement.Init != nil && !setsOnlyVariables(statement.Init) {
					t.Errorf("%s: give the statement before the condition a line of its own", s.fset.Position(n.Pos()))
				}
				return true
			})
		}
	})
}

func setsOnlyVariables(statement ast.Stmt) bool {
	assignment, ok := statement.(*ast.AssignStmt)
	return ok && !slices.ContainsFunc(assignment.Lhs, func(target ast.Expr) bool {
		_, variable := target.(*ast.Ident)
		return !variable
	})
}
