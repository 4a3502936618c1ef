"""What a check works with: a client and a topic of its own, and assertions."""

import contextlib
import os
import time

import pulsar
import requests

WAIT_MS = 40_000
CHECKS = {"quick": [], "slow": [], "kill": []}


class Skip(Exception):
    pass


def check(name, *args, group="quick"):
    def register(function):
        CHECKS[group].append((name, lambda case: function(case, *args)) if args else (name, function))
        return function

    return register


class Case:
    def __init__(self, name):
        feature = name.split("/")[0]
        namespace = os.environ["NAMESPACE"] + ("-dedup" if feature == "deduplication" else "")
        self.topic = f"persistent://{namespace}/{name.replace('/', '-')}"
        url = os.environ["PULSAR_HTTP_URL" if feature == "http-lookup" else "PULSAR_URL"]
        log = os.path.join(os.environ["TMPDIR"], "client.log")
        self.client = pulsar.Client(url, logger=pulsar.FileLogger(pulsar.LoggerLevel.Warn, log))
        self.opened = []  # the client closes what Python collects

    def producer(self, suffix="", **options):
        self.opened.append(self.client.create_producer(self.topic + suffix, **options))
        return self.opened[-1]

    def consumer(self, topic=None, subscription="s", **options):
        options.setdefault("initial_position", pulsar.InitialPosition.Earliest)
        self.opened.append(self.client.subscribe(topic or self.topic, subscription, **options))
        return self.opened[-1]

    def admin(self, method, verb, body=None):
        url = f"{os.environ['PULSAR_HTTP_URL']}/admin/v2/{self.topic.replace('://', '/')}/{verb}"
        response = requests.request(method, url, json=body, timeout=WAIT_MS / 1000)
        assert response.ok, f"{method} {verb}: {response.status_code} {response.text}"
        return response

    def await_backlog(self, count):
        eventually(lambda: self.admin("GET", "stats").json()["subscriptions"]["s"]["msgBacklog"], count)

    def close(self):
        with contextlib.suppress(pulsar.PulsarException):  # fenced producers fail to close
            self.client.close()


def numbered(count):
    return [b"%03d" % i for i in range(count)]


def send(producer, contents):
    return [producer.send(content) for content in contents]


def take(consumer, count):
    return [consumer.receive(WAIT_MS) for _ in range(count)]


def values(messages):
    return [message.value() for message in messages]


def equal(got, want):
    assert got == want, f"got {got!r:.150}, want {want!r:.150}"


def expect(consumer, contents):
    messages = take(consumer, len(contents))
    equal(values(messages), contents)
    return messages


def eventually(get, want, seconds=WAIT_MS / 1000):
    deadline = time.monotonic() + seconds
    while (got := get()) != want and time.monotonic() < deadline:
        time.sleep(0.2)
    equal(got, want)


@contextlib.contextmanager
def refused(error):
    try:
        yield
    except error:
        return
    raise AssertionError(f"accepted, want {error}")
