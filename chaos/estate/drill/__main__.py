"""Prints one report for several runs."""

import argparse
import sys
from pathlib import Path

from .report import Report

parser = argparse.ArgumentParser(prog="python3 -m chaos.estate.drill", description=__doc__)
parser.add_argument("results", nargs="+", type=Path, help="the results.json of each run")
try:
    report = Report.load(parser.parse_args().results)
except (OSError, ValueError) as error:
    parser.error(f"cannot read the results: {error}")
print(report)
sys.exit(not report.has_passed())
