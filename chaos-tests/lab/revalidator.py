#!/usr/bin/env python3
"""Compares the CPU time of one busy userspace switch with a max-revalidator of 500 and of 100 ms.

Run it in namespaces of its own: unshare --user --map-root-user --net revalidator.py [SECONDS]
Each value is measured twice for SECONDS, in the order 500, 100, 100, 500.
"""

import itertools
import math
import os
import re
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

FLOWS = (0, 1_000, 10_000)
ORDER_MS = (500, 100, 100, 500)
FRAMES_PER_SECOND = 10_000
BURST = 50
ROW = "{:>6} {:>10} {:>20} {:>20} {:>9}"


def main() -> None:
    os.environ["PATH"] += ":/usr/sbin"
    # No device is up in a new namespace.
    if run("ip", "link", "show", "up"):
        sys.exit(__doc__)
    seconds = float(sys.argv[1]) if len(sys.argv) > 1 else 5
    with tempfile.TemporaryDirectory() as work:
        os.environ.update(OVS_RUNDIR=work, OVS_DBDIR=work, OVS_LOGDIR=work, OVS_SYSCONFDIR=work)
        run("ovsdb-tool", "create")
        database = subprocess.Popen(["ovsdb-server", f"--remote=punix:{work}/db.sock", "-vconsole:off"])
        try:
            run("ovs-vsctl", "--timeout=10", "--retry", "--no-wait", "init")
            switch = subprocess.Popen(["ovs-vswitchd", "--pidfile", "-vconsole:off"])
            try:
                compare(switch.pid, seconds)
            finally:
                switch.terminate()
                switch.wait()
        finally:
            database.terminate()
            database.wait()


def compare(pid: int, seconds: float) -> None:
    vsctl("add-br", "busy", "--", "set", "Bridge", "busy", "datapath_type=netdev")
    sender, receiver = plug("sender"), plug("receiver")
    print(f"% of one core with max-revalidator 500 / 100; {FRAMES_PER_SECOND} frames/s over all flows")
    print(ROW.format("FLOWS", "INSTALLED", "OVS-VSWITCHD", "ITS REVALIDATORS", "ROUND, ms"))
    for count in FLOWS:
        # The switch caches one flow for each pair of addresses.
        side = math.ceil(math.sqrt(count))
        for number in range(side):
            receiver.send(frame(b"\xff" * 6, address(2, number)))
            time.sleep(0.001)
        run("ovs-appctl", "revalidator/purge")
        frames = itertools.cycle([frame(address(2, it % side), address(1, it // side)) for it in range(count)])
        send(sender, frames, 3)
        whole, revalidators = dict.fromkeys(ORDER_MS, 0.0), dict.fromkeys(ORDER_MS, 0.0)
        for ms in ORDER_MS:
            vsctl("set", "Open_vSwitch", ".", f"other_config:max-revalidator={ms}")
            send(sender, frames, 1)
            before = cpu_seconds(pid, ""), cpu_seconds(pid, "revalidator")
            send(sender, frames, seconds)
            whole[ms] += cpu_seconds(pid, "") - before[0]
            revalidators[ms] += cpu_seconds(pid, "revalidator") - before[1]
        shown = re.search(r"\(current (\d+)\).*?dump duration : (\d+)", run("ovs-appctl", "upcall/show"), re.DOTALL)
        if not shown or int(shown[1]) < count * 0.95:
            sys.exit(f"the switch does not keep {count} flows: {shown and shown[0]}")
        shares = [" / ".join(f"{50 * it / seconds:.1f}" for it in used.values()) for used in (whole, revalidators)]
        print(ROW.format(count, shown[1], *shares, shown[2]), flush=True)


def plug(name: str) -> socket.socket:
    """Adds a port, and returns its far end."""
    run("ip", "link", "add", name, "type", "veth", "peer", "name", f"{name}-port")
    for end in (name, f"{name}-port"):
        run("ip", "link", "set", end, "addrgenmode", "none")
        run("ip", "link", "set", end, "up")
    vsctl("add-port", "busy", f"{name}-port")
    far_end = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
    far_end.bind((name, 0))
    return far_end


def address(side: int, number: int) -> bytes:
    return bytes([2, 0, 0, 0, side, number])


def frame(destination: bytes, source: bytes) -> bytes:
    """With the EtherType for local experiments."""
    return destination + source + b"\x88\xb5" + bytes(46)


def send(port: socket.socket, frames: Iterator[bytes], seconds: float) -> None:
    start = time.monotonic()
    for sent in range(BURST, int(seconds * FRAMES_PER_SECOND) + 1, BURST):
        for it in itertools.islice(frames, BURST):
            port.send(it)
        time.sleep(max(0, start + sent / FRAMES_PER_SECOND - time.monotonic()))


def cpu_seconds(pid: int, prefix: str) -> float:
    """Of the threads whose names begin so."""
    threads = [it for it in Path(f"/proc/{pid}/task").iterdir() if (it / "comm").read_text().startswith(prefix)]
    return sum(int((it / "schedstat").read_text().split()[0]) for it in threads) / 1e9


def vsctl(*arguments: str) -> None:
    run("ovs-vsctl", "--timeout=10", *arguments)


def run(*command: str) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


if __name__ == "__main__":
    main()
