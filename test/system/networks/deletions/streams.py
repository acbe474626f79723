"""Flows that never pause, so that they are sending at the moment when a gateway changes.

    streams.py serve ADDRESS:PORT...    answers TCP and UDP with the client's address
    streams.py                          reads calls as JSON lines: ["start", [[NAME, PROTOCOL, ADDRESS, PORT]...]],
                                        ["seen"] and ["reconnect", [NAME...]]
"""
import json
import socket
import sys
import threading
import time

IP_FREEBIND = 15
PAUSE_S = 0.01
# The client's address as each flow's server saw it last, since the last call of "seen".
seen = {}
to_reconnect = set()


def background(work, *args):
    threading.Thread(target=work, args=args, daemon=True).start()


def socket_for(address, protocol):
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    return socket.socket(family, socket.SOCK_STREAM if protocol == "tcp" else socket.SOCK_DGRAM)


def serve_udp(sock):
    while True:
        try:
            _, caller = sock.recvfrom(999)
            sock.sendto(f"{caller[0]}\n".encode(), caller)
        except OSError:
            pass


def serve_tcp(listener):
    listener.listen()
    while True:
        background(answer, *listener.accept())


def answer(connection, caller):
    with connection:
        try:
            while connection.recv(999):
                connection.sendall(f"{caller[0]}\n".encode())
        except OSError:
            pass


def exchange(name, sock):
    """Sends once, and records the answers that have arrived meanwhile."""
    time.sleep(PAUSE_S)
    try:
        sock.send(b"private words", socket.MSG_DONTWAIT)
        while data := sock.recv(65536, socket.MSG_DONTWAIT):
            seen[name] = data.decode().split()[-1]
        raise ConnectionResetError
    except BlockingIOError:
        pass


def send_udp(name, address, port):
    """Keeps its port whatever happens, as a phone does."""
    sock = socket_for(address, "udp")
    sock.connect((address, port))
    while True:
        try:
            exchange(name, sock)
        except OSError:
            pass


def send_tcp(name, address, port):
    """Connects again after a reset, but waits for ever if its segments are dropped."""
    while True:
        with socket_for(address, "tcp") as sock:
            try:
                sock.settimeout(3)
                sock.connect((address, port))
                sock.settimeout(None)
                to_reconnect.discard(name)
                while name not in to_reconnect:
                    exchange(name, sock)
            except OSError:
                time.sleep(0.3)


if sys.argv[1:2] == ["serve"]:
    for endpoint in sys.argv[2:]:
        address, port = endpoint.rsplit(":", 1)
        for protocol, serve in (("udp", serve_udp), ("tcp", serve_tcp)):
            sock = socket_for(address, protocol)
            sock.setsockopt(socket.IPPROTO_IP, IP_FREEBIND, 1)
            sock.bind((address, int(port)))
            background(serve, sock)
    print("listening", flush=True)
    threading.Event().wait()

for line in sys.stdin:
    call, *parameters = json.loads(line)
    if call == "start":
        for name, protocol, address, port in parameters[0]:
            background(send_tcp if protocol == "tcp" else send_udp, name, address, port)
    if call == "reconnect":
        to_reconnect.update(parameters[0])
    result, seen = seen, {}
    print(json.dumps(dict(result)), flush=True)
