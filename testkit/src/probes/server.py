"""The server of the comparison. TCP and UDP 9000 and 9002, GRE and ESP answer with the address that they see,
then echo. TCP 9001 does what the client's first line says."""
import queue
import socket
import struct
import threading
from collections import defaultdict

TCP_SAVE_SYN, TCP_SAVED_SYN = 27, 28
PART = bytes(1000)
outcomes_by_token = defaultdict(queue.Queue)


def background(work, *args):
    threading.Thread(target=work, args=args).start()


def stream(connection, seen):
    with connection:
        try:
            connection.sendall(f"{seen}\n".encode())
            while data := connection.recv(65536):
                connection.sendall(data)
        except OSError:
            pass


def header_of(connection):
    syn = connection.getsockopt(socket.IPPROTO_TCP, TCP_SAVED_SYN, 256)
    dscp, hops = (syn[1] >> 2, syn[8]) if syn[0] >> 4 == 4 else (int.from_bytes(syn[:2], "big") >> 6 & 63, syn[7])
    return f"{dscp} {hops} {connection.getpeername()[1]}"


def end_of(reader):
    try:
        return f"{len(reader.read())} bytes, then the end"
    except ConnectionResetError:
        return "a reset"


def scripted(connection, _):
    with connection, connection.makefile("rb") as reader:
        order, argument = reader.readline().decode().split()
        if order == "header":
            connection.sendall(header_of(connection).encode())
        elif order == "send":
            connection.sendall(PART * int(argument))
        elif order == "reset":
            connection.sendall(PART)
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        elif order == "receive":
            connection.shutdown(socket.SHUT_WR)
            outcomes_by_token[argument].put(end_of(reader))
        elif order == "tell":
            connection.sendall(outcomes_by_token[argument].get().encode())


def accept(listener, serve):
    while True:
        connection, caller = listener.accept()
        background(serve, connection, caller[0])


def datagrams(sock):
    while True:
        data, caller = sock.recvfrom(65535)
        try:
            sock.sendto(f"{caller[0]}\n".encode().ljust(len(data), b"."), caller)
        except OSError:
            pass


def portless(sock):
    while True:
        packet, caller = sock.recvfrom(65535)
        if packet.endswith(b"ask"):
            sock.sendto(b"\0\0\x88\xb5" + f"{caller[0]}\n".encode(), caller)


for family, anywhere in ((socket.AF_INET, "0.0.0.0"), (socket.AF_INET6, "::")):
    listener = socket.create_server((anywhere, 9001), family=family)
    listener.setsockopt(socket.IPPROTO_TCP, TCP_SAVE_SYN, 1)
    background(accept, listener, scripted)
    for port in (9000, 9002):
        background(accept, socket.create_server((anywhere, port), family=family), stream)
        udp = socket.socket(family, socket.SOCK_DGRAM)
        if family == socket.AF_INET6:
            udp.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        udp.bind((anywhere, port))
        background(datagrams, udp)
for protocol in (socket.IPPROTO_GRE, socket.IPPROTO_ESP):
    background(portless, socket.socket(socket.AF_INET, socket.SOCK_RAW, protocol))
print("listening", flush=True)
