"""Runs the Python examples of a Markdown page, in order."""

import importlib.util
import re
import sys
from pathlib import Path

page = Path(sys.argv[1])
examples = re.findall(r"^```python\n(.*?)^```", page.read_text("utf-8"), re.MULTILINE | re.DOTALL)
assert examples, f"{page} has no examples"
names = {}
for number, example in enumerate(examples, 1):
    if "pyspark" in example and not importlib.util.find_spec("pyspark"):
        print(f"NOT TESTED: the example for Spark in {page.name}; ISRLAB_SPARK=1 runs it.")
    else:
        exec(compile(example, f"{page.name}, example {number}", "exec"), names)
