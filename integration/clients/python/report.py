"""The line that the runner reads for each check."""

import os


def report(verdict, name, why=""):
    line = f"{verdict} {name}: {' '.join(why.split())}" if why else f"{verdict} {name}"
    os.write(1, f"{line}\n".encode())  # one write, because threads and processes share the output
