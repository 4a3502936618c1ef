// Runs the checks side by side, then those that kill a broker: main.js [PREFIX]
const fs = require('node:fs');
const { Case, Skip, sleep } = require('./case');

const checks = { ...require('./messaging'), ...require('./schemas') };
const report = (line) => fs.writeSync(1, `${line.replace(/\s+/g, ' ')}\n`);

async function timeout() {
  await sleep(180_000);
  throw new Error('no end after 3 minutes');
}

async function run(name) {
  const t = new Case(name);
  try {
    await Promise.race([checks[name](t), timeout()]);
    report(`PASS ${name}`);
  } catch (error) {
    report(`${error instanceof Skip ? 'SKIP' : 'FAIL'} ${name}: ${error.message}`);
    if (!(error instanceof Skip)) process.exitCode = 1;
  }
  await Promise.race([t.client.close(), timeout()]).catch(() => {}); // fenced producers fail to close
}

async function main(prefix = '') {
  const names = Object.keys(checks).filter((name) => name.startsWith(prefix));
  for (const kills of [false, true]) {
    await Promise.all(names.filter((name) => name.startsWith('reconnect/') === kills).map(run));
  }
  process.exit();
}

main(process.argv[2]);
