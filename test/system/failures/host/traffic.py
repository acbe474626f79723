"""The clients and the server of the host events. They keep flows of every kind running through a series of events.

    traffic.py server PORT LAST_PORT ADDRESS…
    traffic.py client PORT PATHS             PATHS is JSON: a list of objects with name, source and destination

A client takes commands on standard input, one a line:

    ID open                   opens the flows that are missing or have failed, and waits until all of them work
    ID end_masqueraded        ends the flows of the paths with isMasqueraded, except calls
    ID check SECONDS          reports when each flow works again and when each path takes a new connection
    ID reach SECONDS PORT     reports when the first path takes a connection to this port

Commands run side by side. SECONDS is the time limit.

After a command, the client prints "done ID" and the observations as JSON. Each message carries the time at which it
was sent, from CLOCK_MONOTONIC, which all namespaces share. So data from a buffer does not count as progress.
"""

import asyncio
import itertools
import json
import socket
import sys
import time

EVERY_S = 0.25
ATTEMPT_S = 2
DOWNLOAD_PADDING = b"x" * 4000


def message(number, padding=b""):
    return b"%d %f %s\n" % (number, time.monotonic(), padding)


def udp_socket(address, port):
    """The socket is not connected, so ICMP errors do not reach the program."""
    udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    udp.bind((address, port))
    udp.setblocking(False)
    return udp


def send_datagram(udp, data, address):
    try:
        udp.sendto(data, address)
    except OSError:
        pass


async def answer(reader, writer):
    try:
        while line := await reader.readline():
            if line == b"download\n":
                for number in itertools.count():
                    writer.write(message(number, DOWNLOAD_PADDING))
                    await writer.drain()
                    await asyncio.sleep(EVERY_S)
            writer.write(line)
    except OSError:
        pass
    writer.close()


async def serve_datagrams(udp):
    subscribers = set()

    def receive():
        data, client = udp.recvfrom(2048)
        if data == b"subscribe":
            subscribers.add(client)
        else:
            send_datagram(udp, data, client)

    asyncio.get_running_loop().add_reader(udp, receive)
    while True:
        for client in subscribers:
            send_datagram(udp, message(0), client)
        await asyncio.sleep(EVERY_S)


async def serve(port, last_port, *addresses):
    for one in range(int(port), int(last_port) + 1):
        await asyncio.start_server(answer, "0.0.0.0", one)
    servers = [serve_datagrams(udp_socket(address, int(port))) for address in addresses]
    print("done start", flush=True)
    await asyncio.gather(*servers)


class Flow:
    """A subclass's `run` receives messages until the flow fails. `ask` makes a silent flow send a message."""

    def __init__(self, path, port):
        self.source = path["source"]
        self.server = (path["destination"], port)
        self.is_masqueraded = path.get("isMasqueraded", False)
        self.sent_at = 0
        self.failure = None
        self.task = None

    def start(self):
        self.stop()
        self.failure = None
        self.task = asyncio.create_task(self.record_failure())

    def stop(self):
        if self.task is not None:
            self.task.cancel()
        self.task = None

    async def record_failure(self):
        try:
            self.failure = await self.run()
        except ConnectionError:
            self.failure = "reset"
        except OSError as error:
            self.failure = repr(error)

    def ask(self):
        pass

    async def outcome(self, limit_s):
        """Waits for a message that was sent after this call."""
        since = time.monotonic()
        self.ask()
        while self.failure is None and self.sent_at < since:
            if time.monotonic() > since + limit_s:
                self.failure = "stalls"
            await asyncio.sleep(EVERY_S / 2)
        return self.failure or "works"


class Connection(Flow):
    """Sends one message when it opens, and one for each check."""

    writer = None

    async def run(self):
        reader, self.writer = await asyncio.open_connection(*self.server, local_addr=(self.source, 0))
        self.numbers = itertools.count()
        sending = asyncio.create_task(self.send())
        try:
            for expected in itertools.count():
                line = await reader.readline()
                if not line.endswith(b"\n"):
                    return "closed"
                number, sent_at, *_ = line.split()
                if int(number) != expected:
                    return "corrupted"
                self.sent_at = float(sent_at)
        finally:
            sending.cancel()
            self.writer.transport.abort()

    async def send(self):
        self.ask()

    def ask(self):
        if self.writer is not None and not self.writer.is_closing():
            self.writer.write(message(next(self.numbers)))


class BusyConnection(Connection):
    async def send(self):
        while True:
            self.ask()
            await asyncio.sleep(EVERY_S)


class Download(Connection):
    async def send(self):
        self.writer.write(b"download\n")

    def ask(self):
        pass


class Call(Flow):
    def __init__(self, path, port):
        super().__init__(path, port)
        self.udp = udp_socket(self.source, 0)
        asyncio.get_running_loop().add_reader(self.udp, self.receive)

    def receive(self):
        self.sent_at = float(self.udp.recv(2048).split()[1])

    async def run(self):
        while True:
            send_datagram(self.udp, message(0), self.server)
            await asyncio.sleep(EVERY_S)


class Subscription(Call):
    """The client sends one datagram, and only listens after that."""

    async def run(self):
        send_datagram(self.udp, b"subscribe", self.server)
        await asyncio.Event().wait()


KINDS = {
    "busy TCP": BusyConnection,
    "idle TCP": Connection,
    "download": Download,
    "UDP call": Call,
    "UDP from the server": Subscription,
}


async def establish(flow):
    """Starts a flow again and again until it works."""
    while flow.task is None or flow.failure is not None:
        flow.start()
        if await flow.outcome(ATTEMPT_S) != "works":
            await asyncio.sleep(EVERY_S)


async def first_success(flow, limit_s):
    try:
        await asyncio.wait_for(establish(flow), limit_s)
        return "works"
    except asyncio.TimeoutError:
        return "fails"
    finally:
        flow.stop()


async def observe(state, waiting):
    since = time.monotonic()
    outcome = await waiting
    return {"state": state, "observer": "client", "outcome": outcome, "seconds": time.monotonic() - since}


class Client:
    def __init__(self, port, paths):
        self.port = port
        self.paths = paths
        self.flows = {f"{path['name']}, {name}": kind(path, port) for path in paths for name, kind in KINDS.items()}

    async def open(self):
        await asyncio.gather(*map(establish, self.flows.values()))
        return []

    async def end_masqueraded(self):
        for flow in self.flows.values():
            if flow.is_masqueraded and type(flow) is not Call:
                flow.stop()
        return []

    async def check(self, limit_s):
        new = {f"{path['name']}, new TCP": Connection(path, self.port) for path in self.paths}
        return await asyncio.gather(
            *(observe(state, flow.outcome(limit_s)) for state, flow in self.flows.items() if flow.task),
            *(observe(state, first_success(flow, limit_s)) for state, flow in new.items()),
        )

    async def reach(self, limit_s, port):
        return [await observe("new rule", first_success(Connection(self.paths[0], port), limit_s))]

    async def obey(self, command_id, command, *numbers):
        observations = await getattr(self, command)(*map(json.loads, numbers))
        print(f"done {command_id} {json.dumps(observations)}", flush=True)


async def run_client(port, paths):
    client = Client(int(port), json.loads(paths))
    print("done start", flush=True)
    async with asyncio.TaskGroup() as commands:
        while line := await asyncio.to_thread(sys.stdin.readline):
            commands.create_task(client.obey(*line.split()))


role, *arguments = sys.argv[1:]
asyncio.run(serve(*arguments) if role == "server" else run_client(*arguments))
