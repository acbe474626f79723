"""Clients and servers for the device tests. A server answers each message with the message's source address.

    serve ADDRESS                   listens on port 7000 and 7001. UDP port 7069 answers from another port, as TFTP does.
    ask tcp|udp ADDRESS PORT        prints the answer, the name of the error, or "silence"
    ask udp ADDRESS PORT SIZE       the same, with SIZE bytes in the message and in its answer
    hold tcp|udp ADDRESS PORT       prints "open", asks until that fails, and prints "ended"
"""
import errno, socket, sys, threading, time

KINDS = {"tcp": socket.SOCK_STREAM, "udp": socket.SOCK_DGRAM}
OTHER_PORT = 7069


def in_thread(function, *arguments):
    threading.Thread(target=function, args=arguments).start()


def serve_connection(connection, client):
    try:
        while connection.recv(100):
            connection.send(client.encode())
    except OSError:
        pass


def serve_tcp(server):
    while True:
        connection, client = server.accept()
        in_thread(serve_connection, connection, client[0].removeprefix("::ffff:"))


def serve_udp(server, port):
    while True:
        message, client = server.recvfrom(2000)
        sender = socket.socket(socket.AF_INET, socket.SOCK_DGRAM) if port == OTHER_PORT else server
        sender.sendto(client[0].encode().ljust(len(message)), client)


def serve(address):
    for port in (7000, 7001):
        in_thread(serve_tcp, socket.create_server(("", port), family=socket.AF_INET6, dualstack_ipv6=True))
    for port in (7000, 7001, OTHER_PORT):
        server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        server.bind((address, port))
        in_thread(serve_udp, server, port)
    print("listening", flush=True)


def client_of(protocol, address, port, size=1):
    """Returns a function that sends one message and returns the answer."""
    client = socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, KINDS[protocol])
    client.settimeout(3)
    if port != OTHER_PORT:
        client.connect((address, port))

    def ask():
        client.sendto(b"?" * size, (address, port))
        answer, server = client.recvfrom(100)
        return answer.decode() + (f" from {server[0]}" if port == OTHER_PORT else "")

    return ask


def main(command, *words):
    if command == "serve":
        return serve(*words)
    try:
        ask = client_of(words[0], words[1], *map(int, words[2:]))
        answer = ask()
        print(answer if command == "ask" else "open", flush=True)
        while command == "hold" and ask():
            time.sleep(0.1)
    except OSError as error:
        print("ended" if command == "hold" else errno.errorcode.get(error.errno, "silence"))


main(*sys.argv[1:])
