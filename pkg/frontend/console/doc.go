// Package console serves the console: the page at / of a broker's web port, and its files below /console/.
//
// The files hold no data, so they need no credentials. The page gets all that it shows from the admin REST and the
// WebSocket API, as any other client would; this package knows nothing of the broker.
//
// static has plain ES modules, which are served as they are. A browser fetches them once for each build:
//
//	main.js   signs in, and shows the page that the address names
//	pages     one module for each page, and in topic one for each tab of a topic
//	ui        the components: tables, charts, dialogs, forms
//	api       the calls to the broker, and the types of their answers
//	lib       building and updating the DOM, polling, links, numbers and times as text
//
// Text becomes DOM only through lib/dom.js, which parses no HTML; the content security policy makes the browser
// enforce that. integration/console has the type check, the linter and the tests in a browser.
package console
