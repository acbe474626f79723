"""
`messages.py serve HOST PORT` echoes what it receives. `messages.py ask HOST PORT COUNT` opens COUNT connections, and
each of them sends a short message whenever its last message has returned. Both run until they are killed.
"""
import socket
import sys
import threading

MESSAGE = bytes(300)
role, host, port = sys.argv[1:4]


def echo(sock):
    while data := sock.recv(65536):
        sock.sendall(data)


def ask():
    sock = socket.create_connection((host, int(port)))
    while True:
        sock.sendall(MESSAGE)
        sock.recv(len(MESSAGE), socket.MSG_WAITALL)


if role == "serve":
    listener = socket.create_server((host, int(port)))
    print("listening", file=sys.stderr, flush=True)
    while True:
        threading.Thread(target=echo, args=(listener.accept()[0],)).start()
else:
    for _ in range(int(sys.argv[4])):
        threading.Thread(target=ask).start()
