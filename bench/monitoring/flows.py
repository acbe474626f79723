"""flows.py SERVER COUNT: sends datagrams in COUNT different flows, one round every few seconds. Prints a line after each round."""
import socket, sys, time

server, count = sys.argv[1], int(sys.argv[2])
PORTS = 1000
clients = [socket.socket(socket.AF_INET, socket.SOCK_DGRAM) for _ in range(max(1, count // PORTS))]
while True:
    for client in clients:
        for port in range(PORTS):
            client.sendto(b"x", (server, 20000 + port))
        time.sleep(0.1)
    print("sent", flush=True)
