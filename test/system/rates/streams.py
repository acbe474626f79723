"""
`streams.py listen|connect send|receive HOST PORT COUNT UNTIL` keeps COUNT connections busy until the time UNTIL, in
seconds since the epoch. It then prints the bytes that it has written or read, and holds the connections for a second.
"""
import socket
import sys
import threading
import time

end, role, host, port, count, until = sys.argv[1:]
totals = [0] * int(count)


def work(number, sock):
    while True:
        totals[number] += sock.send(bytes(8192)) if role == "send" else len(sock.recv(65536))


if end == "listen":
    listener = socket.create_server((host, int(port)))
    print("listening", file=sys.stderr, flush=True)
for number in range(int(count)):
    sock = listener.accept()[0] if end == "listen" else socket.create_connection((host, int(port)))
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, bytes([1, 0, 0, 0, 0, 0, 0, 0]))
    threading.Thread(target=work, args=(number, sock), daemon=True).start()
time.sleep(max(0, float(until) - time.time()))
print("bytes", sum(totals), flush=True)
time.sleep(1)
