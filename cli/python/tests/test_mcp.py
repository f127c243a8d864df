"""Tests `isrlab mcp` with the official client, which checks each result against its schema."""

import contextlib
import functools
import shutil
import tempfile
import unittest
from pathlib import Path

import isrlab
import psutil
from clusters import wait_for
from mcp import ClientSession, StdioServerParameters
from mcp.client.stdio import stdio_client

LOG = Path(__file__).parents[3] / "reports/tests/logs/cases/time-slashes.log"


def is_idle(server):
    return all(child.status() == psutil.STATUS_ZOMBIE for child in server.children())


class Server(unittest.IsolatedAsyncioTestCase):
    def setUp(self):
        self.outside = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.root = self.outside / "my work"
        self.root.mkdir()

    @contextlib.asynccontextmanager
    async def serve(self, *options):
        server = StdioServerParameters(
            command=isrlab._program(), args=["mcp", *options], cwd=self.root
        )
        async with stdio_client(server) as streams, ClientSession(*streams) as self.session:
            await self.session.initialize()
            yield

    async def call(self, tool, **arguments):
        self.last = await self.session.call_tool(tool, arguments)
        self.assertFalse(self.last.is_error, self.last)
        self.assertLess(len(self.last.content[0].text), 12_000)
        return self.last.structured_content or self.last.content[0].text

    async def assert_rejected(self, reason, tool, **arguments):
        result = await self.session.call_tool(tool, arguments)
        self.assertTrue(result.is_error, result)
        self.assertIn(reason, result.content[0].text)

    async def test_an_agent_edits_a_scenario_and_runs_it(self):
        async with self.serve():
            self.assertIn("broker-killed", (await self.call("list"))["scenarios"])
            text = await self.call("show", scenario="broker-killed")
            self.assertTrue((await self.call("validate", scenario=text))["valid"])
            (mistake,) = (await self.call("validate", scenario="sead = 1\n" + text))["mistakes"]
            self.assertEqual((mistake["line"], mistake["key"]), (1, "sead"))
            replay = await self.call(
                "replay", scenario=text.replace("equals = 2", "equals = 3"), profiles=["kafka-4.4"]
            )
            self.assertEqual(replay["status"], "violated")
            self.assertIn("verdict: violated", replay["findings"][-1])
            files = {file.as_uri() for file in (self.root / replay["folder"]).iterdir()}
            self.assertEqual({str(link.uri) for link in self.last.content[1:]}, files)
            sweep = await self.call(
                "sweep", scenario="broker-killed", vary={"min.insync.replicas": [1, 2]}
            )
            self.assertEqual(
                len((self.root / sweep["folder"] / "runs.csv").read_text().splitlines()), 5
            )
            await self.assert_rejected(
                "did you mean", "replay", scenario="healthy", set={"durration": "1s"}
            )

    async def test_models_and_logs(self):
        shutil.copy(LOG, self.root / "--follow")
        async with self.serve():
            options = {"rule": "kafka-4.0", "condition": "append-time"}
            check = await self.call("check", model="timestamps", options=options)
            self.assertEqual(check["status"], "as-expected")
            self.assertIn("LogAppendTime is monotone", check["verdict"])
            self.assertIn("verdict: violated", check["findings"][2])
            limited = await self.call("check", model="timestamps", options={"max-states": 10})
            self.assertEqual(limited["status"], "inconclusive")
            self.assertIn("1 of 1", (await self.call("logs", files=["--follow"]))["verdict"])

    async def test_nothing_outside_the_folder_is_read_or_written(self):
        secret = self.outside / "secret"
        secret.write_text("time_ms\n1\n")
        (self.root / "link").symlink_to(secret)
        async with self.serve():
            for path in ["../secret", str(secret), "link", "-", "--out=../x"]:
                await self.assert_rejected("is not a file inside", "validate", scenario=path)
                await self.assert_rejected("is not a file inside", "logs", files=[path])
                for option in ["rule", "invariants"]:
                    await self.assert_rejected(
                        "is not a file inside", "check", model="isr", options={option: path}
                    )
            for option in ["save", "traces", "junit", "out", "max-memory", "save=../x"]:
                await self.assert_rejected(
                    "has no option", "check", model="isr", options={option: "../x"}
                )
            text = await self.call("show", scenario="broker-killed")
            text += f'[[producer]]\nname = "spy"\narrivals = {{ kind = "recorded", file = "{secret}" }}\n'
            await self.assert_rejected("is outside", "replay", scenario=text)
            shutil.rmtree(self.root / "isrlab-out")
            (self.root / "isrlab-out").symlink_to(self.outside)
            await self.assert_rejected("is a link", "replay", scenario="healthy")
        self.assertEqual(set(self.outside.iterdir()), {secret, self.root})

    async def test_limits_stop_a_call_and_not_the_server(self):
        for limit in ["--max-seconds", "--max-megabytes"]:
            async with self.serve(limit, "1"):
                await self.assert_rejected(
                    limit, "sweep", scenario="healthy", seeds=1_000_000, set={"duration": "1s"}
                )
                await self.call("list")
                (server,) = [
                    child for child in psutil.Process().children() if child.name() == "isrlab"
                ]
                wait_for(functools.partial(is_idle, server), "the end of the sweep", 10)
