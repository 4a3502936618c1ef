package console

import (
	"strings"
	"testing"
	"testing/fstest"
)

func sources(namesAndTexts ...string) fstest.MapFS {
	all := fstest.MapFS{}
	for i := 0; i < len(namesAndTexts); i += 2 {
		all[namesAndTexts[i]] = &fstest.MapFile{Data: []byte(namesAndTexts[i+1])}
	}
	return all
}

func TestEachModuleComesOnceAndAfterItsImports(t *testing.T) {
	joined, err := joinModules(sources(
		"main.js", "import { b } from './ui/b.js';\r\nimport { one, two } from './a.js';\r\nb(one, two);",
		"ui/b.js", "import { one } from '../a.js';\nexport async function b() {}",
		"a.js", "export const one = 1;\nexport class two {} // no newline follows",
	), "main.js")
	const want = `const $modules = {};

$modules["a.js"] = (function () {
const one = 1;
class two {} // no newline follows
return { one, two };
})();

$modules["ui/b.js"] = (function () {
const { one } = $modules["a.js"];
async function b() {}
return { b };
})();

$modules["main.js"] = (function () {
const { b } = $modules["ui/b.js"];
const { one, two } = $modules["a.js"];
b(one, two);
return {  };
})();
`
	if err != nil || string(joined) != want {
		t.Errorf("%v\n%s", err, joined)
	}
}

func TestWhatWouldChangeItsMeaningIsNotJoined(t *testing.T) {
	for text, cause := range map[string]string{
		"export let changes = 1;":             "cannot be joined",
		"export default 1;":                   "cannot be joined",
		"export { a };":                       "cannot be joined",
		"import * as all from './b.js';":      "cannot be joined",
		"import { a as b } from './b.js';":    "cannot be joined",
		"import { a } from 'package';":        "cannot be joined",
		"import { a } from './main.js';":      "cycle",
		"import { a } from './elsewhere.js';": "does not exist",
	} {
		_, err := joinModules(sources("main.js", "import { a } from './a.js';", "a.js", text), "main.js")
		if err == nil || !strings.Contains(err.Error(), cause) || !strings.Contains(err.Error(), "a.js") {
			t.Errorf("%s: %v", text, err)
		}
	}
}
