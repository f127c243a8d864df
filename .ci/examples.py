"""Runs the Python examples of a Markdown page, in order."""

import re
import sys
from pathlib import Path

page = Path(sys.argv[1])
examples = re.findall(r"^```python\n(.*?)^```", page.read_text("utf-8"), re.MULTILINE | re.DOTALL)
assert examples, f"{page} has no examples"
namespace = {}
for number, example in enumerate(examples, 1):
    exec(compile(example, f"{page.name}, example {number}", "exec"), namespace)
