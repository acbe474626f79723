"""
receive PORT        a webhook's receiver, which prints each body on one line
echo PORT           a TCP server that returns what it receives
send ADDRESS PORT   a steady stream to that server, so that both directions carry data
"""
import http.server
import socket
import socketserver
import sys
import threading
import time


class Receiver(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        sys.stdout.write(self.rfile.read(int(self.headers["content-length"])).decode() + "\n")
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_):
        pass


class Echo(socketserver.BaseRequestHandler):
    def handle(self):
        while data := self.request.recv(65536):
            self.request.sendall(data)


def send(address, port):
    while True:
        try:
            connection = socket.create_connection((address, port))
            break
        except OSError:
            time.sleep(0.5)

    def drain():
        while connection.recv(65536):
            pass

    threading.Thread(target=drain, daemon=True).start()
    print("connected")
    while True:
        connection.sendall(bytes(4000))
        time.sleep(0.03)


if sys.argv[1] == "send":
    send(sys.argv[2], int(sys.argv[3]))
else:
    handler = Receiver if sys.argv[1] == "receive" else Echo
    socketserver.ThreadingTCPServer(("", int(sys.argv[2])), handler).serve_forever()
