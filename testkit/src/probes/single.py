"""
try PROBE...: runs the probes at once, and prints what each saw, as JSON. A probe is "KIND ADDRESS [PORT]".
keep-busy ADDRESS: keeps a connection busy and sends datagrams until its input ends. Prints whether the
    connection lasted.
"""
import errno
import itertools
import json
import os
import random
import re
import socket
import struct
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

WAIT_S = 2
BURST_PACKETS = 6
ECHO_NUMBERS = itertools.count(random.randrange(60_000))
IP_MTU_DISCOVER, IPV6_MTU_DISCOVER, DO_NOT_FRAGMENT = 10, 23, 3


def family_of(address):
    return socket.AF_INET6 if ":" in address else socket.AF_INET


def first_line(data):
    return data.split(b"\n")[0].decode()


def tcp(address, port):
    with socket.create_connection((address, int(port)), WAIT_S) as connection:
        reader, sent = connection.makefile("rb"), os.urandom(50_000)
        seen = first_line(reader.readline())
        connection.sendall(sent)
        connection.shutdown(socket.SHUT_WR)
        return f"answered, seen as {seen}" if reader.read() == sent else "damaged"


def connect(address, port):
    try:
        socket.create_connection((address, int(port)), WAIT_S).close()
        return "connected"
    except ConnectionRefusedError:
        return "refused"
    except OSError as error:
        return "unreachable" if error.errno in (errno.EHOSTUNREACH, errno.ENETUNREACH, errno.EACCES) else "no answer"


def from_port(address, port):
    """Ends with a reset, so that the port is free again at once."""
    with socket.create_connection((address, 9000), WAIT_S, ("", int(port))) as connection:
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        return f"answered, seen as {first_line(connection.recv(99))}"


def order(address, line, *options):
    connection = socket.socket(family_of(address))
    connection.settimeout(WAIT_S)
    for option in options:
        connection.setsockopt(*option)
    connection.connect((address, 9001))
    connection.sendall(f"{line}\n".encode())
    return connection


def header(address, hops):
    level, tos, ttl = (
        (socket.IPPROTO_IPV6, socket.IPV6_TCLASS, socket.IPV6_UNICAST_HOPS)
        if ":" in address
        else (socket.IPPROTO_IP, socket.IP_TOS, socket.IP_TTL)
    )
    with order(address, "header -", (level, tos, 46 << 2), (level, ttl, int(hops))) as connection:
        seen = connection.recv(99).decode().split()
        if not seen:
            return "closed"
        whose = "the client's" if int(seen[2]) == connection.getsockname()[1] else "another"
        return f"DSCP {seen[0]}, hop limit {seen[1]}, {whose} port"


def download(address, line, pause_s=0):
    with order(address, line) as connection:
        time.sleep(pause_s)
        received = 0
        try:
            while data := connection.recv(1 << 20):
                received += len(data)
        except ConnectionResetError:
            return f"{received} bytes, then a reset"
        return f"{received} bytes, then the end"


def upload(address, end):
    """Sends after the server has ended its direction, and returns what the server saw."""
    token = os.urandom(8).hex()
    with order(address, f"receive {token}") as connection:
        connection.recv(1)
        connection.sendall(bytes(1000))
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", end == "reset", 0))
    with order(address, f"tell {token}") as connection:
        return connection.recv(99).decode()


def datagram(address, port, size, whole=False, own_port=0):
    with socket.socket(family_of(address), socket.SOCK_DGRAM) as sock:
        if whole and ":" in address:
            sock.setsockopt(socket.IPPROTO_IPV6, IPV6_MTU_DISCOVER, DO_NOT_FRAGMENT)
        elif whole:
            sock.setsockopt(socket.IPPROTO_IP, IP_MTU_DISCOVER, DO_NOT_FRAGMENT)
        sock.bind(("", own_port))
        sock.settimeout(WAIT_S)
        sock.sendto(bytes(size), (address, int(port)))
        answer = sock.recv(65535)
        return f"answered, seen as {first_line(answer)}" if len(answer) == size else "damaged"


def exchange(address, own_port, port, delay_s, size):
    """Sends between fixed ports from the delay on, as in a call. Returns whether a datagram has arrived meanwhile."""
    with socket.socket(family_of(address), socket.SOCK_DGRAM) as sock:
        sock.bind(("", int(own_port)))
        sock.settimeout(0.05)
        began, has_heard = time.monotonic(), False
        while (elapsed_s := time.monotonic() - began) < 2 * WAIT_S:
            try:
                if elapsed_s > float(delay_s):
                    sock.sendto(bytes(int(size)), (address, int(port)))
                while sock.recv(65535):
                    has_heard = True
            except OSError:
                pass
        return "heard" if has_heard else "no answer"


def portless(address, protocol):
    with socket.socket(socket.AF_INET, socket.SOCK_RAW, protocol) as sock:
        sock.settimeout(WAIT_S)
        sock.sendto(b"\0\0\x88\xb5ask", (address, 0))
        return f"answered, seen as {first_line(sock.recv(99)[24:])}"


def output_of(*argv):
    return subprocess.run(argv, capture_output=True, text=True, timeout=WAIT_S * 2).stdout


def finds(text, *argv):
    return "answered" if text in output_of(*argv) else "no answer"


def ping(address, *flags):
    return finds(" 1 received", "ping", "-n", "-c", "1", "-W", str(WAIT_S), *flags, address)


def traceroute(address):
    hops = re.findall(r"^ *\d+ +(\S+)", output_of("traceroute", "-n", "-I", "-q", "1", "-w", "2", "-m", "6", address), re.M)
    return " ".join(hops) if address in hops else "no answer"


def marked(address, mark):
    with socket.socket() as connection:
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_MARK, struct.pack("I", int(mark)))
        connection.settimeout(WAIT_S)
        return "refused" if connection.connect_ex((address, 9003)) == errno.ECONNREFUSED else "no answer"


def echo(address, count=1):
    """Sends the echo requests of one new flow at once. The flow counts as answered if every request gets its reply."""
    is6 = ":" in address
    with socket.socket(family_of(address), socket.SOCK_RAW, 58 if is6 else 1) as sock:
        sock.settimeout(WAIT_S)
        sock.connect((address, 0))
        number = next(ECHO_NUMBERS) % 60_000
        missing = set(range(count))
        for sequence in missing:
            sock.send(struct.pack("!BBHHH", 128 if is6 else 8, 0, 0xF7FF - number - sequence, number, sequence))
        ends_at = time.monotonic() + WAIT_S
        while missing and time.monotonic() < ends_at:
            kind, answered, sequence = struct.unpack_from("!B3xHH", sock.recv(99), 0 if is6 else 20)
            if (kind, answered) == (129 if is6 else 0, number):
                missing.discard(sequence)
        return "no answer" if missing else "answered"


def datagram_burst(address, port):
    """Sends the datagrams of one new flow at once. Their sizes grow, so that GRO does not coalesce them."""
    with socket.socket(family_of(address), socket.SOCK_DGRAM) as sock:
        sock.settimeout(WAIT_S)
        for sequence in range(BURST_PACKETS):
            sock.sendto(bytes(64 + sequence), (address, int(port)))
        for _ in range(BURST_PACKETS):
            sock.recv(999)
        return "answered"


def repeat(count, *probe):
    """Repeats a probe until it has been answered `count` times, or fails once."""
    is_answered = all(outcome(" ".join(probe)) == "answered" for _ in range(int(count)))
    return "answered" if is_answered else "no answer"


def inside(namespace, *probe):
    """Each probe has a thread, and a thread has a namespace of its own."""
    import ctypes

    with open(f"/run/netns/{namespace}") as file:
        ctypes.CDLL(None).setns(file.fileno(), 0)
    return outcome(" ".join(probe))


def advertise():
    """Sends a router advertisement with the prefix fd99::/64, and without a default route."""
    with socket.socket(socket.AF_INET6, socket.SOCK_RAW, socket.IPPROTO_ICMPV6) as sock:
        sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_HOPS, 255)
        sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_LOOP, 0)
        prefix = struct.pack("!BBBBIII", 3, 4, 64, 192, 600, 600, 0) + socket.inet_pton(socket.AF_INET6, "fd99::")
        sock.sendto(struct.pack("!BBHBBHII", 134, 0, 0, 0, 0, 0, 0, 0) + prefix, ("ff02::1", 0, 0, socket.if_nametoindex("eth0")))
    return "sent"


KINDS = {
    "in": inside,
    "repeat": repeat,
    "echo": echo,
    "echo-burst": lambda address: echo(address, BURST_PACKETS),
    "udp-burst": datagram_burst,
    "marked": marked,
    "advertise": advertise,
    "tcp": tcp,
    "connect": connect,
    "tcp-from": from_port,
    "udp-from": lambda address, port: datagram(address, 9000, 64, own_port=int(port)),
    "header": header,
    "cut-download": lambda address: download(address, "reset -"),
    "paused-download": lambda address: download(address, "send 2000", 1),
    "upload": upload,
    "udp": lambda address, port: datagram(address, port, 64),
    "whole": lambda address, port: datagram(address, port, 1350 - (48 if ":" in address else 28), True),
    "fragmented": lambda address, port: datagram(address, port, 4000),
    "exchange": exchange,
    "steady-udp": lambda address: datagram(address, 9000, 64, own_port=20006 if ":" in address else 20004),
    "icmp": ping,
    "steady-icmp": lambda address: ping(address, "-e", "7"),
    "gre": lambda address: portless(address, socket.IPPROTO_GRE),
    "esp": lambda address: portless(address, socket.IPPROTO_ESP),
    "traceroute": traceroute,
    "http": lambda address: finds("a page", "busybox", "wget", "-qO-", f"http://{address}/page"),
    "dns": lambda address, expected="192.0.2.7": finds(expected, "busybox", "nslookup", "-type=a", "files.test", address),
    "ftp": lambda address: finds("a page", "busybox", "ftpget", address, "-", "page"),
    "tftp": lambda address: finds("a page", "busybox", "tftp", "-g", "-r", "page", "-l", "-", address),
}


def outcome(probe):
    kind, *args = probe.split()
    try:
        return KINDS[kind](*args)
    except (OSError, subprocess.TimeoutExpired):
        return "no answer"


def hold(address):
    ended = threading.Event()
    threading.Thread(target=lambda: (sys.stdin.read(), ended.set()), daemon=True).start()

    def send_datagrams():
        while not ended.wait(0.02):
            try:
                with socket.socket(family_of(address), socket.SOCK_DGRAM) as sock:
                    sock.sendto(b"private words", (address, 9000))
            except OSError:
                pass

    threading.Thread(target=send_datagrams, daemon=True).start()
    try:
        connection = socket.create_connection((address, 9000), 90)
        connection.recv(99)
        print("holding", flush=True)
        while True:
            is_last = ended.is_set()
            connection.sendall(b"x")
            if connection.recv(1) != b"x":
                raise OSError("closed")
            if is_last:
                return print("outcome: lasted")
            time.sleep(0.005)
    except OSError as error:
        print(f"outcome: {error}")


def try_all(*probes):
    with ThreadPoolExecutor(len(probes) + 1) as pool:
        print(json.dumps(dict(zip(probes, pool.map(outcome, probes)))))


COMMANDS = {"try": try_all, "keep-busy": hold}
