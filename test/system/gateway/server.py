"""The server of the comparison. TCP and UDP 9000 and 9002 and GRE answer with the address that they see, then echo."""
import socket
import threading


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


def accept(listener):
    while True:
        connection, caller = listener.accept()
        background(stream, connection, caller[0])


def datagrams(sock):
    while True:
        data, caller = sock.recvfrom(65535)
        try:
            sock.sendto(f"{caller[0]}\n".encode().ljust(len(data), b"."), caller)
        except OSError:
            pass


def gre(sock):
    while True:
        packet, caller = sock.recvfrom(65535)
        if packet.endswith(b"ask"):
            sock.sendto(b"\0\0\x88\xb5" + f"{caller[0]}\n".encode(), caller)


for family, anywhere in ((socket.AF_INET, "0.0.0.0"), (socket.AF_INET6, "::")):
    for port in (9000, 9002):
        background(accept, socket.create_server((anywhere, port), family=family))
        udp = socket.socket(family, socket.SOCK_DGRAM)
        if family == socket.AF_INET6:
            udp.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        udp.bind((anywhere, port))
        background(datagrams, udp)
background(gre, socket.socket(socket.AF_INET, socket.SOCK_RAW, 47))
print("listening", flush=True)
