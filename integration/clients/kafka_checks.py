"""What the checks of Kafka's two Python clients share."""
import os
import sys
import threading
import time
import traceback

CREDENTIALS = os.environ.get("PULSAR_CREDENTIALS")
CODECS = ["gzip", "snappy", "lz4", "zstd"]


def pem(name):
    return f"{CREDENTIALS}/{name}.pem"


def equal(want, got):
    assert want == got, f"want {want!r:.200}, got {got!r:.200}"


def until(what, condition):
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline, f"waited in vain for {what}"
        time.sleep(0.01)


def two_protocols(read_to_the_end):
    """Returns the checks on the topics that the runner has filled, if it has. read_to_the_end takes a name for a group, and a topic."""
    wanted = {"markers": [b"a", b"b", b"c", b"d"], "compacted": [b"2"]}

    def check(case):
        return lambda name: equal(wanted[case], read_to_the_end(name, os.environ[f"{case.upper()}_TOPIC"]))

    return {f"two-protocols/{case}": check(case) for case in wanted if "MARKERS_TOPIC" in os.environ}


def run(checks):
    """Runs all at once. Each is given a name for its topic and its group."""

    def one(name, check):
        try:
            check(f"{os.environ['PREFIX']}-{name.replace('/', '-')}")
            verdict = f"PASS {name}\n"
        except Exception as e:
            verdict = f"{traceback.format_exc()}FAIL {name}: {e!r}\n"
        os.write(sys.stdout.fileno(), verdict.encode())

    threads = [threading.Thread(target=one, args=item) for item in checks.items()]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
