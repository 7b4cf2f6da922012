"""Runs the test cases of a client program. Each case is a function that raises if it fails.

External.ts parses the output, which has one line per case: `ok NAME`, `not ok NAME: reason` or `skip NAME: reason`.
"""
import os
import sys
import time
import traceback
import uuid


class Skip(Exception):
    """Skips a case that the client does not support."""


def topic_name(prefix):
    return "%s-%s" % (prefix, uuid.uuid4().hex[:12])


def expect(actual, expected, what="value"):
    if actual != expected:
        raise AssertionError("%s: expected %r, got %r" % (what, expected, actual))


def pause():
    """Pauses briefly, for `wait_for` conditions that do not block."""
    time.sleep(0.02)


def wait_for(condition, what, seconds=30):
    """Calls `condition` until it returns a true value. The condition must block briefly, for example in a poll."""
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        result = condition()
        if result:
            return result
    raise AssertionError("%s: not within %d s" % (what, seconds))


def gapped_cases(read):
    """Returns the case for the topic of test/support/GappedTopic.ts. `read(topic, count)` returns the committed values."""

    def body():
        expected = os.environ["GAPPED_VALUES"].encode().splitlines()
        expect(read(os.environ["GAPPED_TOPIC"], len(expected)), expected, "values")

    return [(os.environ["GAPPED_CASE"], body)] if "GAPPED_CASE" in os.environ else []


def run(cases):
    """Runs (name, function) pairs in order: those whose name contains a line of CASES, or all."""
    only = os.environ.get("CASES", "").splitlines()
    for name, body in cases:
        if only and not any(part in name for part in only):
            continue
        started = time.monotonic()
        try:
            body()
            verdict = "ok %s" % name
        except Skip as reason:
            verdict = "skip %s: %s" % (name, reason)
        except Exception as error:  # any exception from a client fails the case
            at = traceback.extract_tb(sys.exc_info()[2])[-1]
            text = " ".join(str(error).split())
            verdict = "not ok %s: %s: %s (%s:%d)" % (name, type(error).__name__, text, at.filename, at.lineno)
        print("%s\t%.1f" % (verdict, time.monotonic() - started), flush=True)
