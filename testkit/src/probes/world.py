"""The clients and servers of all machines in one world. Answers each JSON line of input with one line of output.

The arguments map each machine to its namespace, and list the servers' ports.
One process holds the sockets of all machines, so it sees both ends of a probe.
A packet's payload names its probe and its round. A probe's outcome says where the probe arrived, from
which address, and whether the answer came back.
"""
import ctypes, json, os, selectors, socket, struct, sys, time

TICK_S, RECONNECT_S, STALLED_S, LINGER_S = 0.4, 0.7, 3, 0.2
MAX_PACKETS_PER_EVENT = 1000
ESP, IP_PKTINFO, IPV6_TRANSPARENT, CLONE_NEWNET, NETLINK_NETFILTER = 50, 8, 75, 0x40000000, 12
V4, V6 = socket.AF_INET, socket.AF_INET6
ICMP, ECHO, ECHO_REPLY = {V4: 1, V6: 58}, {V4: 8, V6: 128}, {V4: 0, V6: 129}

libc = ctypes.CDLL(None, use_errno=True)
descriptors = {}
selector = selectors.DefaultSelector()
raw_sockets, flows, outcomes = {}, {}, {}
current_round = last_echo_id = last_connection = 0


def open_socket(place, family, kind, protocol=0):
    if libc.setns(descriptors[place], CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), "setns")
    opened = socket.socket(family, kind | socket.SOCK_NONBLOCK, protocol)
    if family in (V4, V6):  # This allows forged sources.
        opened.setsockopt(*((socket.SOL_IP, socket.IP_TRANSPARENT) if family == V4 else (socket.IPPROTO_IPV6, IPV6_TRANSPARENT)), 1)
    return opened


def close(opened):
    selector.unregister(opened)
    if opened.type == socket.SOCK_STREAM:
        opened.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    opened.close()


def from_address(family, address):
    """Ancillary data that sets a packet's source."""
    if family == V4:
        return [(socket.SOL_IP, IP_PKTINFO, struct.pack("i4s4x", 0, socket.inet_pton(V4, address)))]
    return [(socket.IPPROTO_IPV6, socket.IPV6_PKTINFO, struct.pack("16si", socket.inet_pton(V6, address), 0))]


def note(data, **seen):
    for line in data.split(b"<")[1:]:
        name, _, number = line.partition(b">")[0].decode(errors="replace").rpartition("@")
        if number == str(current_round):
            outcomes.setdefault(name, {}).update(seen)


def draining(handler):
    """Handles all packets that wait at a socket. At one packet per tick, a slow machine would never catch up."""
    def on_readable(server):
        for _ in range(MAX_PACKETS_PER_EVENT):
            try:
                handler(server)
            except BlockingIOError:
                return
            except OSError:
                pass  # The answer was refused, which shows in the outcome.

    return on_readable


def serve(place, family, ports):
    def on_datagram(server):
        data, ancillary, _, peer = server.recvmsg(2048, 64)
        note(data, at=place, source=peer[0])
        local = ancillary[0][2][8:12] if family == V4 else ancillary[0][2][:16]
        server.sendmsg([data], from_address(family, socket.inet_ntop(family, local)), 0, peer)

    def on_connection(server):
        connection, peer = server.accept()
        connection.setblocking(False)

        def on_data(_):
            try:
                data = connection.recv(65536)
                note(data, at=place, source=peer[0])
                if data and connection.send(data):
                    return
            except OSError:
                pass
            close(connection)

        selector.register(connection, selectors.EVENT_READ, on_data)

    def on_raw(server):
        data, peer = server.recvfrom(2048)
        data = data[(data[0] & 15) * 4:] if family == V4 else data
        if server.proto == ESP or data[0] == ECHO[family] or (data[0] == ECHO_REPLY[family] and data[8:9] == b"!"):
            note(data[8:], at=place, source=peer[0])
        elif data[0] == ECHO_REPLY[family]:
            note(data[8:], isAnswered=True)

    for port in ports:
        for kind, handler in ((socket.SOCK_DGRAM, draining(on_datagram)), (socket.SOCK_STREAM, on_connection)):
            server = open_socket(place, family, kind)
            if family == V6:
                server.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
            server.bind(("", port))
            if kind == socket.SOCK_STREAM:
                server.listen(256)
            else:
                server.setsockopt(*((socket.SOL_IP, IP_PKTINFO) if family == V4 else (socket.IPPROTO_IPV6, socket.IPV6_RECVPKTINFO)), 1)
            selector.register(server, selectors.EVENT_READ, handler)
    for protocol in (ICMP[family], ESP):
        raw_sockets[place, family, protocol] = server = open_socket(place, family, socket.SOCK_RAW, protocol)
        selector.register(server, selectors.EVENT_READ, draining(on_raw))


class Sender:
    """The client of a probe or a flow. See `Probe` in probes.ts for the kinds."""

    def __init__(self, probe):
        global last_echo_id
        self.probe, self.kind, self.family = probe, probe["kind"], V6 if ":" in probe["destination"] else V4
        self.echo_id = last_echo_id = last_echo_id % 65535 + 1
        self.socket, self.connection, self.heard_at, self.is_patient = None, 0, 0, False
        self.hop_limit = 64

    def send(self, may_reconnect=True):
        try:
            if self.kind == "tcp":
                self.send_tcp(may_reconnect)
            elif self.kind in ("udp", "lookups", "phone"):
                self.send_udp()
            else:
                self.send_raw()
        except OSError:
            pass  # A refusal, which shows in the outcome.

    def payload(self):
        return f"<{self.probe['name']}@{current_round}>".encode()

    def ancillary(self):
        option = (socket.SOL_IP, socket.IP_TTL) if self.family == V4 else (socket.IPPROTO_IPV6, socket.IPV6_HOPLIMIT)
        return [(*option, struct.pack("i", self.hop_limit))]

    def open(self, kind, events, handler):
        self.socket = open_socket(self.probe["place"], self.family, kind)
        selector.register(self.socket, events, handler)
        self.socket.bind((self.probe.get("source", ""), self.probe.get("sourcePort", 0)))

    def close(self):
        if self.socket is not None:
            close(self.socket)
        self.socket, self.connection = None, 0

    def send_udp(self):
        def on_datagram(client):
            data, peer = client.recvfrom(2048)
            if self.kind == "phone":
                note(data, at=self.probe["place"], source=peer[0])
            elif peer[0] == self.probe["destination"]:
                note(data, isAnswered=True)

        if self.kind == "lookups":
            self.close()
        if self.socket is None:
            self.open(socket.SOCK_DGRAM, selectors.EVENT_READ, on_datagram)
        self.socket.sendmsg([self.payload()], self.ancillary(), 0, (self.probe["destination"], self.probe["port"]))

    def send_tcp(self, may_reconnect):
        silent_s = time.monotonic() - self.heard_at
        if self.socket is not None and silent_s > STALLED_S and not (self.is_patient and self.connection):
            self.close()
        if self.socket is None and (silent_s > RECONNECT_S or not may_reconnect):
            self.heard_at = time.monotonic()
            self.open(socket.SOCK_STREAM, selectors.EVENT_WRITE, self.on_connected)
            self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self.socket.connect_ex((self.probe["destination"], self.probe["port"]))
        elif self.connection:
            try:
                self.socket.send(self.payload())
            except OSError:
                self.close()

    def on_connected(self, client):
        try:
            client.send(self.payload())
            selector.modify(client, selectors.EVENT_READ, self.on_data)
        except OSError:
            self.close()

    def on_data(self, client):
        global last_connection
        try:
            data = client.recv(65536)
        except OSError:
            data = b""
        if not data:
            return self.close()
        if not self.connection:
            self.connection = last_connection = last_connection + 1
        self.heard_at = time.monotonic()
        note(data, isAnswered=True)

    def send_raw(self):
        if self.kind == "esp":
            protocol, packet = ESP, struct.pack("!II", 4096, 1) + self.payload()
        else:
            kind, mark = (ECHO, b"?") if self.kind == "icmp" else (ECHO_REPLY, b"!")
            protocol, packet = ICMP[self.family], struct.pack("!BBHHH", kind[self.family], 0, 0, self.echo_id, 1) + mark + self.payload()
            packet += bytes(len(packet) % 2)
            if self.family == V4:
                packet = packet[:2] + struct.pack("!H", -int.from_bytes(packet, "big") % 0xFFFF) + packet[4:]
        source = from_address(self.family, self.probe["source"]) if "source" in self.probe else []
        raw_sockets[self.probe["place"], self.family, protocol].sendmsg([packet], source + self.ancillary(), 0, (self.probe["destination"], 0))


next_tick_at, has_input = 0, False


def handle_events(timeout_s):
    """Keeps the flows running. Returns whether anything arrived."""
    global next_tick_at
    if time.monotonic() >= next_tick_at:
        for flow in flows.values():
            flow.send()
        next_tick_at = time.monotonic() + TICK_S
    events = selector.select(min(timeout_s, TICK_S))
    for key, _ in events:
        try:
            if key.fileobj.fileno() >= 0:
                key.data(key.fileobj)
        except OSError:
            pass
    return bool(events)


def begin_round():
    global current_round, outcomes
    current_round, outcomes = current_round + 1, {}


def run_flows(wanted, patient):
    """Starts and ends flows. An unchanged flow continues. A patient flow never gives up its TCP connection."""
    for name in [name for name, flow in flows.items() if flow.probe not in wanted]:
        flows.pop(name).close()
    for probe in wanted:
        if probe["name"] not in flows:
            flows[probe["name"]] = Sender(probe)
        flows[probe["name"]].is_patient = probe["name"] in patient


def reconnect(names):
    for name in names:
        flows[name].close()


def observe(probes, awaited, limit_ms):
    """Sends the probes beside the running flows. Waits for the awaited outcomes, and a while longer for others."""
    global next_tick_at
    begin_round()
    senders, began_at, next_tick_at = [Sender(probe) for probe in probes], time.monotonic(), 0
    for at, sender in enumerate(senders):
        sender.send(may_reconnect=False)
        if at % 16 == 15:
            handle_events(0)
    while awaited and time.monotonic() < began_at + limit_ms / 1000:
        handle_events(0.02)
        while awaited and awaited[-1][1] in outcomes.get(awaited[-1][0], ()):
            awaited.pop()
    # Packets that should not arrive would be no slower than the packets that have arrived.
    ends_at = time.monotonic() + LINGER_S
    while time.monotonic() < ends_at:
        handle_events(0.02)
    for sender in senders:
        sender.close()
    return {"outcomes": outcomes, "connections": {name: flow.connection for name, flow in flows.items()}}


def fresh(probes, quiet_ms, is_crossing):
    """Flushes conntrack, and sends the probes in order. The kernel forwards at once, so silence ends the wait."""
    def send(senders):
        for sender in senders:
            sender.send(may_reconnect=False)
            handle_events(0)
        while handle_events(quiet_ms / 1000):
            pass

    for place in descriptors:
        if place in ("a", "b", "b2", "c"):
            with open_socket(place, socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_NETFILTER) as netlink:
                netlink.send(struct.pack("IHHII4x", 20, 1 << 8 | 2, 1, 0, 0))  # IPCTNL_MSG_CT_DELETE without a tuple
    senders = [Sender(probe) for probe in probes]
    # The addresses that two ends see for each other are fixed once both ends have sent.
    paired = [sender for sender in senders if sender.kind in ("phone", "esp")]
    # If the first packets cross, each gateway sees its own side's packet first. A low hop limit makes the packets
    # expire beyond that gateway.
    for hop_limit in (3, 64) if is_crossing else (64,):
        for sender in paired:
            sender.hop_limit = hop_limit
        send(paired)
    begin_round()
    send(senders)
    for sender in senders:
        sender.close()
    return outcomes


def on_input(_):
    global has_input
    has_input = True


def run(namespaces, ports):
    global has_input
    for place, name in json.loads(namespaces).items():
        descriptors[place] = os.open(f"/run/netns/{name}", os.O_RDONLY)
        for family in (V4, V6):
            serve(place, family, json.loads(ports))
    selector.register(sys.stdin, selectors.EVENT_READ, on_input)
    calls = {"run_flows": run_flows, "reconnect": reconnect, "observe": observe, "fresh": fresh}
    while True:
        while not has_input:
            handle_events(TICK_S / 5 if flows else TICK_S)
        has_input, line = False, sys.stdin.readline()
        if not line:
            break
        name, *arguments = json.loads(line)
        print(json.dumps(calls[name](*arguments)), flush=True)


COMMANDS = {"world": run}
