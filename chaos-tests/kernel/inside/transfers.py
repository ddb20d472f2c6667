"""TCP transfers of two seconds between two VMs, for the benchmarks of a sick center.

transfers.py serve                  receives them
transfers.py rate ADDRESS           prints the median of five, in Mbit/s
transfers.py recover ADDRESS RATE   repeats them until the first and the median of five in a row reach 0.8 of
                                    the rate; prints the median before, theirs, and when they began
"""

import contextlib
import socket
import socketserver
import statistics
import struct
import sys
import time

PORT = 5201
SECONDS = 2
PATIENCE = 120
SERIES = 5
BLOCK = bytes(1 << 16)
# The place of `tcpi_bytes_acked` in Linux's `struct tcp_info`.
BYTES_ACKED = struct.Struct("120xQ")


class Sink(socketserver.BaseRequestHandler):
    def handle(self) -> None:
        with contextlib.suppress(OSError):
            while self.request.recv(len(BLOCK)):
                pass


def transfer(address: str) -> float:
    end = time.monotonic() + SECONDS
    with socket.socket() as stream:
        # Linux's default. BBR hardly reacts to loss.
        stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, b"cubic")
        # Unsent data must not compete with the next transfer.
        stream.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        stream.settimeout(SECONDS)
        with contextlib.suppress(OSError):
            stream.connect((address, PORT))
            while (left := end - time.monotonic()) > 0:
                stream.settimeout(left)
                stream.send(BLOCK)
        time.sleep(max(0, end - time.monotonic()))
        (acked,) = BYTES_ACKED.unpack(stream.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, BYTES_ACKED.size))
    return float(acked) * 8 / SECONDS / 1e6


def recover(address: str, rate: float) -> None:
    """One fast transfer proves nothing: a bond may leave the sick center for a moment."""
    rates = [transfer(address) for _ in range(SERIES)]
    while True:
        slow, last = rates[:-SERIES], rates[-SERIES:]
        waited = len(slow) * SECONDS
        if min(last[0], statistics.median(last)) >= 0.8 * rate or waited > PATIENCE:
            print(f"{statistics.median(slow or last):.1f} {statistics.median(last):.1f} {waited}")
            return
        rates.append(transfer(address))


match sys.argv[1:]:
    case ["serve"]:
        socketserver.ThreadingTCPServer(("", PORT), Sink).serve_forever()
    case ["rate", server]:
        print(f"{statistics.median(transfer(server) for _ in range(SERIES)):.1f}")
    case ["recover", server, before]:
        recover(server, float(before))
    case _:
        sys.exit(__doc__)
