"""notices.py FILE: writes the licence notices of everything that a release contains.

One file serves every system and the WebAssembly module, so it lists more than each of them uses.
"""

import html
import json
import re
import subprocess
import sys
from collections import defaultdict
from pathlib import Path

# This also finds the licences of what a crate embeds, such as JavaScript and fonts.
NOTICE = re.compile(r"(^|\.)(licen[cs]e|copying|copyright|notice)", re.IGNORECASE)


def output(command):
    return subprocess.check_output(command.split(), encoding="utf-8").strip()


def shipped_packages():
    """Returns isrlab and its dependencies, without those of tests and build scripts."""
    metadata = json.loads(output("cargo metadata --locked --format-version 1"))
    dependencies = {node["id"]: node["deps"] for node in metadata["resolve"]["nodes"]}
    shipped = [package["id"] for package in metadata["packages"] if package["name"] == "isrlab"]
    for package in shipped:
        for dependency in dependencies[package]:
            if dependency["pkg"] not in shipped and any(
                use["kind"] is None for use in dependency["dep_kinds"]
            ):
                shipped.append(dependency["pkg"])
    return [package for package in metadata["packages"] if package["id"] in shipped]


def notices(package):
    """Returns a package's notices by label. One without any gets its licence's standard text."""
    folder = Path(package["manifest_path"]).parent
    # Our own folders also hold the tools of tests.
    files = folder.glob("**/*" if package["source"] else "web/vendor/*")
    files = [path for path in sorted(files) if path.is_file() and NOTICE.search(path.name)]
    if files or not package["source"]:
        return {path.relative_to(folder).as_posix(): path for path in files}
    for name in ["Apache-2.0", "MIT"]:
        if name in re.split(" OR |/", package["license"] or ""):
            authors = ", ".join(package["authors"]) or "its authors"
            return {f"{name}, by {authors}": rust / "licenses" / f"{name}.txt"}
    sys.exit(f"error: {folder} has no licence file, and offers neither Apache-2.0 nor MIT")


rust = Path(output("rustc --print sysroot")) / "share/doc/rust"
users = defaultdict(list)
users[Path("LICENSE").read_text("utf-8").strip()].append("isrlab")
for package in shipped_packages():
    for label, file in notices(package).items():
        text = file.read_text("utf-8").strip()
        users[text].append(f"{package['name']} {package['version']}: {label}")
library = re.sub(r"<[^>]*>", "", (rust / "COPYRIGHT-library.html").read_text("utf-8"))
users[html.unescape(re.sub(r"\n\s*\n", "\n\n", library))].append("Rust's standard library")

with open(sys.argv[1], "w", encoding="utf-8") as out:
    for text, names in users.items():
        print("=" * 80, *names, "=" * 80, text, "", sep="\n", file=out)
