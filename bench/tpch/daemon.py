"""A tridentd that keeps running while its input grows, and the CPU time that it uses."""

import collections
import ctypes
import http.client
import json
import re
import subprocess
import time
from decimal import Decimal
from pathlib import Path
from typing import Any, Self

BUSY = 0.02  # the share of a core above which the process counts as busy
PATIENCE = 1800  # seconds to wait for anything


class Wrong(Exception):
    """A pipeline has failed, or its result differs from DuckDB's."""


def cpu_clock(pid: int) -> int:
    """Returns the clock of a process's CPU time, which is much finer than the ticks in /proc."""
    clock = ctypes.c_int()
    error = ctypes.CDLL(None).clock_getcpuclockid(pid, ctypes.byref(clock))
    if error:
        raise OSError(error, f"process {pid} has no CPU clock")
    return clock.value


class Process:
    """The CPU time and the memory of a running process."""

    def __init__(self, pid: int) -> None:
        self.pid = pid
        self.clock = cpu_clock(pid)

    def sleep(self, seconds: float) -> None:
        time.sleep(seconds)

    def cpu(self) -> float:
        """Returns the CPU seconds so far."""
        return time.clock_gettime(self.clock)

    def peak(self) -> float:
        """Returns the peak memory so far, in MiB."""
        status = Path(f"/proc/{self.pid}/status").read_text()
        return int(status.partition("VmHWM:")[2].split()[0]) / 1024

    def wait_until_idle(self, seconds: float) -> None:
        """Waits until the process has been idle for this long."""
        while True:
            before = self.cpu()
            self.sleep(seconds)
            if self.cpu() - before < BUSY * seconds:
                return


class Daemon(Process):
    """Runs a command that logs JSON, until the end of a with block."""

    def __init__(self, command: list[str | Path], env: dict[str, str], log: Path) -> None:
        self.log = log
        self.deadline = time.monotonic() + PATIENCE
        with log.open("w") as file:
            flags = ["--listen", "127.0.0.1:0", "--pg-listen", "off"]
            self.process = subprocess.Popen([*command, *flags], env=env, stdout=file, stderr=file)
        super().__init__(self.process.pid)
        self.api = http.client.HTTPConnection(self.address())

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.api.close()
        self.process.terminate()
        self.process.wait()

    def sleep(self, seconds: float) -> None:
        """Sleeps, and fails if the process has ended or has taken too long."""
        time.sleep(seconds)
        if self.process.poll() is not None:
            raise Wrong(f"tridentd exited with {self.process.returncode}: {self.log.read_text()[-2000:]}")
        if time.monotonic() > self.deadline:
            self.process.kill()
            raise Wrong(f"tridentd has not finished after {PATIENCE} s")

    def address(self) -> str:
        while True:
            found = re.search(r'"url":"http://([^"]+)"', self.log.read_text())
            if found:
                return found[1]
            self.sleep(0.02)

    def get(self, route: str) -> Any:  # noqa: ANN401 (JSON)
        self.api.request("GET", f"/api/v1/{route}")
        return json.load(self.api.getresponse(), parse_float=Decimal)

    def keys(self) -> collections.Counter[str]:
        """Returns the numbers of keys that the operators have read and written so far."""
        operators = self.get("operators")
        return collections.Counter({name: sum(o[name] for o in operators) for name in ("reads", "writes")})

    def wait_until_committed(self, lines: dict[Path, int]) -> None:
        """Waits until these numbers of lines are committed. A request costs CPU time, so it asks only in a pause."""
        while True:
            self.wait_until_idle(0.01)
            committed = {Path(p["topic"]): p["next"] for p in self.get("positions").get("positions") or []}
            if all(committed.get(path) == count for path, count in lines.items()):
                return
            self.sleep(0.05)
