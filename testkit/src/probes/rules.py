"""Servers and clients for the tests of access rules. probes.ts describes the commands."""

import json
import socket
import sys
import threading
import time


def start(work, *args):
    thread = threading.Thread(target=work, args=args, daemon=True)
    thread.start()
    return thread


def opened(address, protocol):
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    return socket.socket(family, socket.SOCK_STREAM if protocol == "tcp" else socket.SOCK_DGRAM)


def serve(addresses, ports):
    def push(server, client):
        while True:
            server.sendto(b"more", client)
            time.sleep(0.1)

    def datagrams(server):
        while True:
            request, client = server.recvfrom(99)
            server.sendto(client[0].encode(), client)
            if request == b"push":
                start(push, server, client)

    def streams(server):
        held = []
        while True:
            connection, client = server.accept()
            held.append(connection)
            connection.send(client[0].encode())

    for address in addresses.split(","):
        for port in ports.split(","):
            for protocol, work in (("tcp", streams), ("udp", datagrams)):
                server = opened(address, protocol)
                server.bind((address, int(port)))
                if protocol == "tcp":
                    server.listen()
                start(work, server)
    print("listening", flush=True)
    threading.Event().wait()


def probe(connections, expected):
    seen = {}

    def attempt(text):
        source, destination, protocol, port = text.replace("/", " ").split()
        client = opened(source, protocol)
        client.bind((source, 0))
        client.settimeout(30)
        try:
            client.connect((destination, int(port)))
            if protocol == "udp":
                client.send(b"who")
            seen[text] = client.recv(99).decode()
        except OSError:
            pass

    threads = {text: start(attempt, text) for text in connections.split(",")}
    for text, thread in threads.items():
        # A refused datagram may get no answer at all.
        if text in expected.split(",") or " tcp/" in text:
            thread.join()
    time.sleep(0.2)
    print(json.dumps(dict(seen)))


def hold(address, port):
    def say(line):
        # print() writes each argument separately, so the lines of two threads would interleave.
        sys.stdout.write(f"{line}\n")
        sys.stdout.flush()

    def follow(protocol):
        client = opened(address, protocol)
        client.connect((address, int(port)))
        client.send(b"push")
        client.recv(99)
        say(f"{protocol} flows")
        client.settimeout(2 if protocol == "udp" else None)
        try:
            while client.recv(99):
                pass
        except OSError:
            pass
        say(f"{protocol} ended")

    for thread in [start(follow, protocol) for protocol in ("tcp", "udp")]:
        thread.join()


def talk(address, port):
    phone = opened(address, "udp")
    phone.bind(("", int(port)))

    def send():
        while True:
            phone.sendto(b"word", (address, int(port)))
            time.sleep(0.001)

    start(send)
    while True:
        phone.settimeout(None)
        phone.recv(99)
        print("hears", flush=True)
        phone.settimeout(2)
        try:
            while phone.recv(99):
                pass
        except OSError:
            print("silence", flush=True)


def forge(source, destination, ttl):
    sender = opened(source, "udp")
    sender.setsockopt(socket.SOL_IP, socket.IP_TRANSPARENT, 1)
    sender.setsockopt(socket.SOL_IP, socket.IP_TTL, int(ttl))
    sender.bind((source, 0))
    sender.sendto(b"word", (destination, 7000))


COMMANDS = {"serve": serve, "forge": forge, "probe": probe, "hold": hold, "talk": talk}
