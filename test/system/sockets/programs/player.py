"""
`player.py CLIENT_NAMESPACE SERVER_NAMESPACE` plays sequences of socket calls, many at a time. One process holds both
ends of each connection, so it knows what is still under way. Each line of input is a request, and each line of output
is a reply: player.ts has their types.
"""
import asyncio
import ctypes
import errno
import json
import os
import resource
import socket
import sys
import time

from ends import BUFFER_BYTES, End, has_sent_only_syns, seconds_since_last_ack, until_writable

PORT = 7000
CLOSED_PORT = 7001
FIRST_SOURCE_PORT = 40000
# Clients announce this segment size. A server that sees a larger size talks to a proxy.
CLIENT_MSS = 1300
# A FIN behind more bytes than this can be overtaken by the next SYN, because TCP holds it back.
ONE_SEGMENT_BYTES = 1000
WAIT_S = 6
# The keepalives take 5 s, and the manual allows a gateway 15 s more.
LONG_PATIENCE_S = 20
LOOK_EVERY_S = 0.05
# The kernel delays the last ACK of a handshake for 200 ms, measured in ticks of up to 10 ms.
DELAYED_ACK_S = 0.18
CLONE_NEWNET = 0x40000000

LIBC = ctypes.CDLL(None, use_errno=True)
NAMESPACES = {end: os.open(f"/run/netns/{name}", os.O_RDONLY) for end, name in zip(("client", "server"), sys.argv[1:])}


def new_socket(end, address, port):
    if LIBC.setns(NAMESPACES[end], CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), "setns")
    sock = socket.socket()
    sock.setblocking(False)
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, BUFFER_BYTES)
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, BUFFER_BYTES)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    sock.bind((address, port))
    return sock


class Connection:
    def __init__(self, number, call):
        self.call = call
        self.port = None
        self.outcome = "pending"
        self.accept = None
        # The player was too late to abandon the handshake: the kernel delays the last ACK for only 200 ms.
        self.is_spoiled = False
        self.client = End(number * 2000)
        self.server = End(number * 2000 + 1000)
        self.client.peer, self.server.peer = self.server, self.client

    def observation(self):
        return {
            "is_abandoned": self.call == "abandon",
            "outcome": self.outcome,
            "accept": None if self.is_spoiled else self.accept,
            "client": self.client.observation(),
            "server": self.server.observation(),
        }


class Play:
    def __init__(self, request):
        self.request = request
        self.connections = []
        self.accepted = []
        self.strays = 0
        self.is_greeting = False
        self.listener = new_socket("server", request["server"], PORT)
        self.listener.listen(64)
        asyncio.get_running_loop().add_reader(self.listener, self.accept)

    def ends(self):
        return [end for connection in self.connections for end in (connection.client, connection.server)]

    async def run(self):
        """Returns a snapshot for each burst, and one more after all ends have resumed reading. Stops at a timeout."""
        snapshots = []
        for burst in self.request["bursts"]:
            for call in burst["calls"]:
                await self.call(burst["end"], call)
            snapshots.append(await self.settle())
            if not snapshots[-1]["has_settled"]:
                return snapshots
        for end in self.ends():
            end.is_paused = False
        await asyncio.sleep(self.request["quiet_s"])
        return [*snapshots, await self.settle()]

    def clean_up(self):
        asyncio.get_running_loop().remove_reader(self.listener)
        self.listener.close()
        for end in self.ends():
            end.sock = end.sock or end.frozen_sock
            if end.sock is not None:
                end.close("reset")

    async def call(self, name, call):
        if call == "greet":
            self.is_greeting = True
        elif call == "wait":
            await asyncio.sleep(WAIT_S)
        elif call == "abandon" or call.startswith("connect"):
            await self.connect(call)
        elif (end := getattr(self.connections[-1], name)).sock is None:
            # The connection has failed, and the snapshot shows that.
            return
        elif call.startswith("write"):
            await end.write(self.request["bytes_by_call"][call], self.request["patience_s"])
        elif call == "pause":
            end.pause()
        elif call == "read":
            end.is_paused = False
        elif call == "shutdown":
            end.shutdown()
        else:
            end.close(call)
            if end.has_died and end.peer.sock is not None:
                end.peer.start_keepalives()

    async def connect(self, call):
        connection = Connection(len(self.connections), call)
        previous = self.connection_with_reusable_port() if call == "connect-same-port" else None
        connection.port = FIRST_SOURCE_PORT + len(self.connections) if previous is None else previous.port
        if previous is not None:
            previous.client.is_replaced = True
        self.connections.append(connection)
        sock = new_socket("client", self.request["client"], connection.port)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, CLIENT_MSS)
        if call == "abandon":
            # The kernel then delays the last ACK of the handshake.
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 0)
        target = (self.request["server"], CLOSED_PORT if call == "connect-closed-port" else PORT)
        gives_up_at = time.monotonic() + LONG_PATIENCE_S
        # A closed connection holds its port until its FIN is acknowledged.
        while (code := sock.connect_ex(target)) == errno.EADDRNOTAVAIL and time.monotonic() < gives_up_at:
            await asyncio.sleep(LOOK_EVERY_S)
        if code == errno.EINPROGRESS:
            # A SYN that meets the remains of a connection with the same ports is retransmitted after a second.
            is_over = await until_writable(sock, self.request["patience_s"] + 1)
            code = sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) if is_over else errno.ETIMEDOUT
        connection.outcome = "opens" if code == 0 else errno.errorcode[code]
        connection.client.sock = sock
        # The greeting races with the client's next calls.
        connection.client.in_flight += self.is_greeting
        if call == "abandon":
            ack_due_at = time.monotonic() - seconds_since_last_ack(sock) + DELAYED_ACK_S
            has_acknowledged = not has_sent_only_syns(sock)
            connection.client.close("reset")
            # This process can lose the CPU between the test and the reset.
            connection.is_spoiled = has_acknowledged or time.monotonic() > ack_due_at
        elif code != 0:
            connection.client.close("reset")

    def connection_with_reusable_port(self):
        """The latest connection that has opened, unless a frozen socket or a FIN behind a backlog holds its port."""
        opened = [one for one in self.connections if one.outcome == "opens" and one.call != "abandon"]
        if not opened:
            return None
        client, server = opened[-1].client, opened[-1].server
        is_held = client.frozen_sock or server.frozen_sock or (client.closed_by == "close" and server.is_backlogged)
        return None if is_held else opened[-1]

    def accept(self):
        sock, (_, port) = self.listener.accept()
        sock.setblocking(False)
        waiting = [one for one in self.connections if one.accept is None and one.call != "connect-closed-port"]
        # A gateway uses another source port if the client's port is taken.
        matches = [one for one in waiting if one.port == port] or [one for one in waiting if one.call != "abandon"]
        if not matches:
            self.strays += 1
            sock.close()
            return
        connection = matches[0]
        connection.accept = {
            "position": len(self.accepted),
            "previous": self.state_of_previous(),
            "is_proxied": sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG) > CLIENT_MSS,
        }
        if connection.call != "abandon":
            self.accepted.append(connection)
        connection.server.sock = sock
        if connection.client.has_died:
            connection.server.start_keepalives()
        if self.is_greeting:
            connection.server.send(self.request["bytes_by_call"]["write-tiny"])
        connection.server.read_in_background()

    def state_of_previous(self):
        if not self.accepted:
            return "ended"
        previous = self.accepted[-1]
        if previous.client.has_died or previous.client.in_flight > ONE_SEGMENT_BYTES:
            return "unordered"
        previous.server.look()
        return "open" if previous.server.sock is not None and previous.server.input == "open" else "ended"

    async def settle(self):
        """Waits until nothing is under way, or until no byte has arrived for too long. Returns a snapshot."""
        for end in self.ends():
            end.read_in_background()
        await asyncio.sleep(self.request["quiet_s"])
        received, progress_at = -1, 0
        while True:
            for end in self.ends():
                end.look()
            waiting = [end for end in self.ends() if end.is_waiting]
            has_settled = not waiting and not any(self.awaits_accept(one) for one in self.connections)
            if (total := sum(end.received for end in self.ends())) > received:
                received, progress_at = total, time.monotonic()
            needs_keepalives = any(end.peer.has_died for end in waiting)
            patience_s = LONG_PATIENCE_S if needs_keepalives else self.request["patience_s"]
            if has_settled or time.monotonic() - progress_at > patience_s:
                break
            await asyncio.sleep(LOOK_EVERY_S)
        for end in self.ends():
            end.is_cut = end.is_cut or (end.has_aborted and end.in_flight > 0)
            if not end.peer.is_backlogged:
                end.in_flight = 0
        connections = [connection.observation() for connection in self.connections]
        return {"has_settled": has_settled, "strays": self.strays, "connections": connections}

    @staticmethod
    def awaits_accept(connection):
        return connection.outcome == "opens" and connection.call != "abandon" and connection.accept is None


async def play(request):
    one = Play(request)
    snapshots = await one.run()
    one.clean_up()
    print(json.dumps({"id": request["id"], "snapshots": snapshots}), flush=True)


async def load(request):
    """Keeps one connection busy in both directions."""
    loop = asyncio.get_running_loop()
    listener = new_socket("server", request["server"], PORT)
    listener.listen()
    client = new_socket("client", request["client"], 0)
    await loop.sock_connect(client, (request["server"], PORT))
    server, _ = await loop.sock_accept(listener)

    async def send(sock):
        while True:
            await loop.sock_sendall(sock, bytes(BUFFER_BYTES))
            await asyncio.sleep(0)

    async def receive(sock):
        while await loop.sock_recv(sock, BUFFER_BYTES):
            await asyncio.sleep(0)
        raise ConnectionError("a bulk flow has ended")

    print(json.dumps({"id": request["id"], "snapshots": []}), flush=True)
    await asyncio.gather(send(client), send(server), receive(client), receive(server))


def crash(loop, context):
    loop.default_exception_handler(context)
    os._exit(1)


async def main():
    loop = asyncio.get_running_loop()
    loop.set_exception_handler(crash)
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    lines = asyncio.StreamReader()
    await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
    tasks = set()

    def finish(task):
        tasks.remove(task)
        task.result()

    async for line in lines:
        request = json.loads(line)
        task = loop.create_task(play(request) if "bursts" in request else load(request))
        tasks.add(task)
        task.add_done_callback(finish)
    os._exit(0)


asyncio.run(main())
