package pkg

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// The map of the packages: what each may import of ours, whether it may start goroutines, and whether it may hold
// locks. The test fails when the code leaves it. Growing it is fine when the direction stays: an upper package imports a
// lower one, never the reverse.
type rules struct {
	imports    []string // below geminga/
	goroutines bool
	locks      bool
}

var layout = withBookie(map[string]rules{
	"balance":       {nil, false, false},
	"invariant":     {nil, false, false},
	"executor":      {[]string{"pkg/invariant"}, true, true},
	"eventloop":     {[]string{"pkg/invariant"}, true, true},
	"ledger":        {[]string{"pkg/invariant"}, false, false},
	"metadata":      {[]string{"pkg/invariant", "pkg/ledger"}, false, false},
	"vfs":           {nil, true, true},
	"journal":       {[]string{"pkg/invariant", "pkg/series", "pkg/vfs"}, true, true},
	"protocol":      {[]string{"pkg/invariant", "rpc/pulsarpb"}, false, false},
	"managedledger": {[]string{"pkg/tracing", "pkg/invariant", "pkg/executor", "pkg/ledger", "pkg/metadata", "pkg/series"}, false, true},
	"schema":        {[]string{"pkg/metadata", "pkg/protocol", "rpc/pulsarpb"}, false, true},
	"compaction":    {[]string{"pkg/ledger", "pkg/protocol", "rpc/pulsarpb"}, false, false},
	"policy":        {[]string{"pkg/schema"}, false, false},
	"topic": {[]string{
		"pkg/tracing", "pkg/invariant", "pkg/protocol", "pkg/executor", "pkg/managedledger", "pkg/ledger", "pkg/metadata", "pkg/series", "rpc/pulsarpb",
	}, false, false},
	"broker": {[]string{
		"pkg/tracing", "pkg/invariant", "pkg/protocol", "pkg/eventloop", "pkg/executor", "pkg/topic", "pkg/managedledger", "pkg/ledger",
		"pkg/metadata", "pkg/auth", "pkg/authz", "pkg/balance", "pkg/compaction", "pkg/policy", "pkg/schema", "pkg/series", "rpc/pulsarpb",
	}, true, true},
	"bookierpc":     {[]string{"rpc/bookiepb", "pkg/ledger", "pkg/metadata"}, true, false},
	"mtls":          {[]string{"pkg/certs", "pkg/lifetime", "pkg/rawconn"}, true, true},
	"rawconn":       {nil, false, true},
	"lifetime":      {nil, true, true},
	"certs":         {nil, true, false},
	"bookieclient":  {[]string{"pkg/bookierpc", "pkg/rawconn", "pkg/series", "pkg/lifetime", "pkg/tracing", "pkg/invariant", "rpc/bookiepb", "pkg/ledger", "pkg/metadata"}, true, true},
	"cluster":       {[]string{"pkg/invariant"}, true, true},
	"admin":         {[]string{"pkg/invariant", "pkg/auth", "pkg/authz", "pkg/broker", "pkg/topic", "pkg/protocol", "pkg/policy", "pkg/schema"}, true, false},
	"authz":         {[]string{"pkg/auth", "pkg/policy", "pkg/protocol"}, false, false},
	"auth":          {[]string{"pkg/lifetime", "pkg/series"}, true, true},
	"auth/authtest": {[]string{"pkg/auth"}, false, false},
	"series":        {nil, false, true},
	"telemetry":     {[]string{"pkg/tracing", "pkg/series"}, true, true},
	"otlptest":      {nil, false, true},
	"tracing":       {[]string{"pkg/ledger"}, false, false},
	"bubble":        {nil, false, true},
	"bookietest":    {[]string{"pkg/invariant", "pkg/ledger", "pkg/metadata"}, true, true},
})

// withBookie adds the bookie and its parts, each of which may import those before it.
func withBookie(all map[string]rules) map[string]rules {
	below := []string{"pkg/mtls", "pkg/rawconn", "pkg/series", "pkg/tracing", "pkg/invariant", "pkg/lifetime", "pkg/bookierpc", "rpc/bookiepb", "pkg/ledger", "pkg/metadata", "pkg/journal", "pkg/vfs"}
	all["bookie/testkit"] = rules{below, true, true}
	for _, part := range []struct {
		name              string
		goroutines, locks bool
	}{
		{"bookie/fault", false, true},
		{"bookie/settings", false, false},
		{"bookie/meters", false, false},
		{"bookie/datadir", false, true},
		{"bookie/placement", false, false},
		{"bookie/peers", true, true},
		{"bookie/raftnode", true, true},
		{"bookie/metagroup", true, true},
		{"bookie/runindex", false, false},
		{"bookie/groupstate", false, true},
		{"bookie/grouplog", false, true},
		{"bookie/mend", true, true},
		{"bookie/reclaim", false, false},
		{"bookie/replica", true, true},
		{"bookie/offline", false, false},
		{"bookie", true, true},
	} {
		all[part.name] = rules{below, part.goroutines, part.locks}
		below = append(below, "pkg/"+part.name)
	}
	return all
}

const (
	maxFileLines = 600
	maxFuncLines = 80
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
		t.Run(dir, func(t *testing.T) { check(t, filepath.ToSlash(dir), parsePackage(t, dir)) })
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
				if ok && !slices.Contains(layout[name].imports, ours) {
					t.Errorf("%s imports %s, which pkg/%s may not", s.path, path, name)
				}
				if strings.HasPrefix(path, "go.opentelemetry.io/otel/sdk") && name != "telemetry" && name != "bookietest" {
					t.Errorf("%s imports the OpenTelemetry SDK; packages take the API through Options", s.path)
				}
			}
		}
	})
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
			virtual := s.test && (importsPackage(s.file, "geminga/pkg/bubble") || importsPackage(s.file, "testing/synctest"))
			ast.Inspect(s.file, func(n ast.Node) bool {
				if sel, ok := n.(*ast.SelectorExpr); ok {
					switch what := fmt.Sprint(sel.X, ".", sel.Sel); {
					case what == "time.Sleep" && !virtual:
						t.Errorf("%s: time.Sleep", s.fset.Position(n.Pos()))
					case what == "synctest.Test" && name != "bubble":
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
