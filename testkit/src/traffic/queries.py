"""Sends DNS queries over UDP without retries. Usage: queries.py SERVER DOMAIN steady|burst

steady: asks for new names one after the other until the input ends, and prints the numbers of answers and losses.
burst: sends 1,500 queries and awaits no answer.
"""
import select
import socket
import sys
import time

server, domain, mode = sys.argv[1:]
client = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
client.connect((server, 53))
client.settimeout(10)


def send(number):
    labels = f"q{number}.{domain}".split(".")
    name = b"".join(bytes([len(label)]) + label.encode() for label in labels)
    client.send((number % 65536).to_bytes(2, "big") + b"\1\0\0\1" + bytes(6) + name + b"\0\0\1\0\1")


if mode == "burst":
    for number in range(1500):
        send(number)
        time.sleep(0.0005)
    sys.exit()

answered = lost = 0
print("asking", flush=True)
while not select.select([sys.stdin], [], [], 0)[0]:
    try:
        send(answered + lost)
        is_answered = client.recv(512)[3] & 15 == 0
    except OSError:
        is_answered = False
    answered += is_answered
    lost += not is_answered
print(f"answered {answered} lost {lost}")
