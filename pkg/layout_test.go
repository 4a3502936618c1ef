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

// folders lists the folders of pkg from the lowest to the highest. A package may import those of its own folder and of the folders
// before it, so no two folders import each other. A new package needs no entry here.
var folders = strings.Fields(`
	sys observe messaging security storage remote log keyspace kafkalog transactions schemas backups topics broker frontend migration cli
	testkit model`)

// sharedByFrontends are the packages in frontend that are no protocol of their own.
var sharedByFrontends = []string{"gateway"}

// withoutGoroutines are the folders and packages whose code runs on the executor or goroutine of its caller.
var withoutGoroutines = strings.Fields("messaging log kafkalog transactions schemas topics storage/ledger storage/metadata")

// withoutLocks are the folders and packages whose state belongs to one executor, or that have no state.
var withoutLocks = strings.Fields(`
	messaging log/managedledger log/cursor topics/topic topics/subscription transactions/txnstate storage/ledger storage/metadata`)

// isIn reports whether a package is one of the given ones, or is below one of them.
func isIn(name string, places []string) bool {
	return slices.ContainsFunc(places, func(place string) bool { return name == place || strings.HasPrefix(name, place+"/") })
}

func rank(name string) int {
	folder, _, _ := strings.Cut(name, "/")
	return slices.Index(folders, folder)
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

// parsed has the files of each directory, since all tests read the same ones.
var parsed = map[string][]source{}

func parsePackage(t *testing.T, dir string) []source {
	t.Helper()
	if files, ok := parsed[dir]; ok {
		return files
	}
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
	parsed[dir] = out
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

// eachImport calls check for the imports of all files except tests. A path loses the prefix geminga/pkg/, and then ours is true.
func eachImport(t *testing.T, check func(t *testing.T, importer, path string, ours bool)) {
	t.Helper()
	eachPackage(t, func(t *testing.T, name string, files []source) {
		for _, s := range files {
			for _, imp := range s.file.Imports {
				path, _ := strconv.Unquote(imp.Path.Value)
				path, ours := strings.CutPrefix(path, "geminga/pkg/")
				if !s.test {
					check(t, name, path, ours)
				}
			}
		}
	})
}

func TestEveryFolderIsOnTheMap(t *testing.T) {
	doc, err := os.ReadFile("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	eachPackage(t, func(t *testing.T, name string, _ []source) {
		if rank(name) < 0 {
			t.Errorf("pkg/%s is in none of the folders of layout_test.go", name)
		}
	})
	for _, folder := range folders {
		if !strings.Contains(string(doc), "\n//\t"+folder+" ") {
			t.Errorf("doc.go does not describe the folder %s", folder)
		}
	}
}

func TestFoldersImportOnlyLowerFolders(t *testing.T) {
	eachImport(t, func(t *testing.T, importer, path string, ours bool) {
		if ours && rank(path) > rank(importer) {
			t.Errorf("%s imports %s, which is in a higher folder", importer, path)
		}
	})
}

func TestOnlyTelemetryImportsTheOpenTelemetrySDK(t *testing.T) {
	eachImport(t, func(t *testing.T, importer, path string, _ bool) {
		if strings.HasPrefix(path, "go.opentelemetry.io/otel/sdk") && !isIn(importer, []string{"observe/telemetry", "testkit"}) {
			t.Errorf("%s imports the OpenTelemetry SDK; packages take the API through Options", importer)
		}
	})
}

func TestOnlyAFrontEndKnowsItsProtocol(t *testing.T) {
	speaksPulsar := []string{"frontend/pulsar", "remote/client", "broker/replicator"}
	eachImport(t, func(t *testing.T, importer, path string, ours bool) {
		parts := strings.Split(path, "/")
		switch {
		case !ours, isIn(importer, []string{"testkit"}):
		case path == "messaging/protocol" && !isIn(importer, speaksPulsar):
			t.Errorf("%s imports Pulsar's frames", importer)
		case parts[0] == "frontend" && !slices.Contains(sharedByFrontends, parts[1]) && !isIn(importer, []string{"frontend/" + parts[1]}):
			t.Errorf("%s imports %s, which belongs to another front end", importer, path)
		}
	})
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
func TestCodeOnExecutorsHasNoGoroutinesAndLocks(t *testing.T) {
	eachPackage(t, func(t *testing.T, name string, files []source) {
		for _, s := range files {
			if s.test {
				continue
			}
			ast.Inspect(s.file, func(n ast.Node) bool {
				if what := starts(n); what != "" && isIn(name, withoutGoroutines) {
					t.Errorf("%s: %s", s.fset.Position(n.Pos()), what)
				}
				if sel, ok := n.(*ast.SelectorExpr); ok && isLock(sel) && isIn(name, withoutLocks) {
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
