"""Runs one group of checks side by side: main.py quick|slow|kill [PREFIX]."""

import os
import sys
import traceback
from concurrent.futures import ThreadPoolExecutor, wait

import messaging  # noqa: F401 (registers checks)
import schemas  # noqa: F401
from case import CHECKS, Case, Skip
from report import report

TIMEOUT = 180


def run(name, check):
    case = Case(name)
    try:
        check(case)
        report("PASS", name)
    except Skip as why:
        report("SKIP", name, str(why))
    except Exception as error:
        frames = traceback.extract_tb(error.__traceback__)
        report("FAIL", name, f"line {frames[1].lineno}: {error!r:.400}")
        return False
    finally:
        case.close()
    return True


def main(group, prefix=""):
    pool = ThreadPoolExecutor(16)
    names = {pool.submit(run, name, check): name for name, check in CHECKS[group] if name.startswith(prefix)}
    done, hanging = wait(names, TIMEOUT)
    for future in hanging:
        report("FAIL", names[future], f"no end after {TIMEOUT} s")
    os._exit(0 if not hanging and all(future.result() for future in done) else 1)  # a hanging thread cannot be joined


if __name__ == "__main__":
    main(*sys.argv[1:])
