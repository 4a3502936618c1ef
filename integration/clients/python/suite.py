"""Runs the client's own tests unmodified: suite.py DIRECTORY [PREFIX] < LEFT-OUT.

They share topics and change their namespace's policies, so they run in turn. Each gets a process, because many
receive without a time-out. What they print goes to $TMPDIR/suite.log.
"""

import multiprocessing
import os
import sys
import unittest
from pathlib import Path

from report import report

TIMEOUT = 90
SECURE_ROUND = "PULSAR_CREDENTIALS" in os.environ
SECURE_TESTS = Path(__file__).with_name("secure-tests.txt").read_text().splitlines()


def left_out():
    return dict(line.split(maxsplit=1) for line in sys.stdin if line.strip())


def flatten(suite):
    for test in suite:
        if isinstance(test, unittest.TestSuite):
            yield from flatten(test)
        else:
            yield test


def child(test, log, pipe):
    os.dup2(log.fileno(), 1)
    os.dup2(log.fileno(), 2)
    result = unittest.TextTestRunner(verbosity=2).run(unittest.TestSuite([test]))
    if faults := result.errors + result.failures:
        pipe.send(("FAIL", faults[0][1][-400:]))
    elif result.skipped:
        pipe.send(("SKIP", result.skipped[0][1]))
    else:
        pipe.send(("PASS", ""))


def run(test, log):
    receiver, sender = multiprocessing.Pipe(duplex=False)
    process = multiprocessing.get_context("fork").Process(target=child, args=(test, log, sender))
    process.start()
    sender.close()
    try:
        return receiver.recv() if receiver.poll(TIMEOUT) else ("FAIL", f"no end after {TIMEOUT} s")
    except EOFError:
        return "FAIL", "the test's process died"
    finally:
        process.kill()
        process.join()


def main(directory, prefix=""):
    if not Path(directory, "pulsar_test.py").is_file():
        report("FAIL", "suite/all", f"PULSAR_PYTHON_TESTS: there is no pulsar_test.py in {directory}")
        return 1
    sys.path.insert(0, directory)
    reasons, failed = left_out(), False
    if not reasons:
        sys.exit("suite.py needs the tests to leave out on its standard input: some dial other hosts")
    os.chdir(os.environ["TMPDIR"])
    with open("suite.log", "a") as log:
        for path in sorted(Path(directory).glob("*_test.py")):
            if path.stem in reasons:
                if not SECURE_ROUND:
                    report("SKIP", f"suite/{path.stem}", reasons[path.stem])
                continue
            for test in flatten(unittest.defaultTestLoader.loadTestsFromName(path.stem)):
                name = f"suite/{test.id()}"
                if name.startswith(prefix) and (test.id() in SECURE_TESTS) == SECURE_ROUND:
                    verdict, why = ("SKIP", reasons[test.id()]) if test.id() in reasons else run(test, log)
                    report(verdict, name, why)
                    failed |= verdict == "FAIL"
    return int(failed)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
