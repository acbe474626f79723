"""The client and the server of the failure matrix. They keep one connection in each state, and report its outcome.

    endpoint.py server
    endpoint.py client SERVER_ADDRESS

Commands arrive on standard input, one a line:

    reach              the client connects until that works
    open_early         the client opens the connection that must be idle for long
    open               the client opens the other established connections
    warm               the client uses the ports of the connecting states, so that the gateways know them
    failed SECONDS     the failure has begun. The client makes its attempts, and gives each this long
    retry              the same as reach, but the client reports its success
    churn              the client opens short connections until `finish`, and reports each one that fails or is slow
    finish             both ends resume reading, and send a last message on each established connection

The program prints "done COMMAND" after each command, and an observation as a line of JSON.
"""

import errno
import itertools
import json
import select
import socket
import struct
import sys
import threading
import time

# The applications give up after 18 s of silence. run.ts has the same value.
TIMEOUT_S = 18
KEEPALIVE_EVERY_S = 3
# The idle time of the slow keepalive. run.ts keeps its connection idle for this long before the failure.
SLOW_KEEPALIVE_S = 20
ORDER_EVERY_S = 0.25
# Longer than the one second for which Pegasus relies on a server's last accept.
LATER_S = 2
CHURN_EVERY_S = 0.02
# A restart may delay a connection for this long.
CHURN_LIMIT_S = 40

PORT = 7000
# Each of these ports is used so seldom that its clients wait for the exit to connect.
RARE_PORTS = range(7100, 7160)
PORT_BY_ATTEMPT = {"connecting at once": 7001, "connecting": 7002}

# What the client and the server do in each established state.
SLOW_KEEPALIVE = "idle with slow keepalive"
ROLES = {
    SLOW_KEEPALIVE: ("probes slowly", "listens"),
    "idle": ("listens", "listens"),
    "idle with client keepalive": ("probes", "listens"),
    "idle with server keepalive": ("listens", "probes"),
    "sending": ("sends", "listens"),
    "receiving": ("listens", "sends"),
    "paused download": ("pauses", "floods"),
    "paused upload": ("floods", "pauses"),
}

has_failed = threading.Event()
is_finishing = threading.Event()
output_lock = threading.Lock()


def say(line):
    with output_lock:
        print(line, flush=True)


def observe(state, observer, outcome):
    say(json.dumps({"state": state, "observer": observer, "outcome": outcome, "at_s": time.monotonic()}))


def spawn(work, *arguments):
    thread = threading.Thread(target=work, args=arguments, daemon=True)
    thread.start()
    return thread


def outcome_of(error):
    # If an ICMP error has arrived meanwhile, the kernel reports it in place of the timeout.
    if isinstance(error, TimeoutError) or error.errno in (errno.EHOSTUNREACH, errno.ENETUNREACH):
        return "timeout/unreachable"
    if isinstance(error, ConnectionRefusedError):
        return "refused"
    return "reset" if isinstance(error, ConnectionError) else errno.errorcode[error.errno]


def read_line(connection):
    """Reads one line and nothing beyond it. Returns an empty string at the end of the stream."""
    line = b""
    while not line.endswith(b"\n"):
        byte = connection.recv(1)
        if not byte:
            return ""
        line += byte
    return line.decode().strip()


def hold(connection, state, end):
    """Plays one end of an established connection, and reports its fate."""
    role = ROLES[state][end == "server"]
    if role.startswith("probes"):
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, KEEPALIVE_EVERY_S)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPCNT, TIMEOUT_S // KEEPALIVE_EVERY_S - 1)
    if role == "probes":
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, KEEPALIVE_EVERY_S)
    if role == "probes slowly":
        # The worst case for a proxy: a keepalive probe is due just after the failure. Linux counts the idle time that
        # has already passed.
        has_failed.wait()
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, SLOW_KEEPALIVE_S)
    if role == "sends":
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, TIMEOUT_S * 1000)
    if role == "pauses":
        is_finishing.wait()
    try:
        outcome = exchange(connection, state, end, role)
    except OSError as error:
        outcome = outcome_of(error)
    # A process that is killed with unread data resets the connection. Whether it had unread data is a
    # matter of chance.
    if outcome == "closed" and role == "sends":
        outcome = "reset"
    if is_finishing.is_set() and outcome in ("closed", "reset"):
        outcome += " when used"
    observe(state, end, outcome)
    # Closing the socket would be another event for the far end.
    threading.Event().wait()


def exchange(connection, state, end, role):
    """Sends and checks numbered messages until both ends have sent their last message."""
    connection.setblocking(False)
    numbers, expected = itertools.count(), itertools.count()
    unsent, unread = b"", b""
    next_order_at = 0
    has_queued_last = has_read_last = has_executed = False
    while not (has_read_last and has_queued_last and not unsent):
        if not unsent and not has_queued_last:
            # A reader that writes before it has caught up would race with the end of a dead writer's data.
            if is_finishing.is_set() and (role != "pauses" or has_read_last):
                unsent, has_queued_last = b"%d last\n" % next(numbers), True
            elif role == "floods":
                unsent = b"%d %s\n" % (next(numbers), b"x" * 60000)
            elif role == "sends" and time.monotonic() >= next_order_at:
                unsent = b"%d %s\n" % (next(numbers), b"order" if has_failed.is_set() else b"early")
                next_order_at = time.monotonic() + ORDER_EVERY_S
        wait_s = ORDER_EVERY_S if role == "sends" else 1
        readable, writable, _ = select.select([connection], [connection] if unsent else [], [], wait_s)
        if readable:
            data = connection.recv(1 << 18)
            if not data:
                return "closed"
            *lines, unread = (unread + data).split(b"\n")
            for number, _, text in (line.partition(b" ") for line in lines):
                if number != b"%d" % next(expected):
                    return "corrupted"
                has_read_last = text == b"last"
                if text == b"order" and end == "server" and not has_executed:
                    has_executed = True
                    observe(state, "orders", "executed")
        elif writable:
            unsent = unsent[connection.send(unsent) :]
    return "works"


def serve(listener):
    while True:
        spawn(answer, listener.accept()[0])


def answer(connection):
    with connection:
        try:
            while request := read_line(connection):
                if request.startswith("order "):
                    observe(request.removeprefix("order "), "orders", "executed")
                connection.sendall(b"done\n")
                if request in ROLES:
                    hold(connection, request, "server")
        except OSError:
            pass


def ask(connection, request):
    try:
        connection.sendall(request.encode() + b"\n")
        return "works" if read_line(connection) == "done" else "reset"
    except OSError as error:
        return outcome_of(error)


class Client:
    def __init__(self, server):
        self.server = server
        self.waiting = None

    def connect(self, port, request, limit_s):
        """Repeats an attempt until the server has answered the request."""
        while True:
            try:
                connection = socket.create_connection((self.server, port), limit_s)
                if ask(connection, request) == "works":
                    return connection
                connection.close()
            except OSError:
                pass
            time.sleep(0.5)

    def reach(self):
        self.connect(PORT, "hello", 2).close()

    def open_early(self):
        spawn(hold, self.connect(PORT, SLOW_KEEPALIVE, 60), SLOW_KEEPALIVE, "client")

    def open(self):
        self.waiting = self.connect(PORT, "hello", 60)
        for state in ROLES.keys() - {SLOW_KEEPALIVE}:
            spawn(hold, self.connect(PORT, state, 60), state, "client")

    def warm(self):
        for port in reversed(PORT_BY_ATTEMPT.values()):
            self.connect(port, "hello", 60).close()

    def failed(self, limit_s):
        attempts = [
            spawn(self.attempt, "connecting at once", 0, float(limit_s)),
            spawn(self.attempt, "connecting", LATER_S, float(limit_s)),
            spawn(self.request, float(limit_s)),
        ]
        for attempt in attempts:
            attempt.join()

    def attempt(self, state, delay_s, limit_s):
        time.sleep(delay_s)
        try:
            with socket.create_connection((self.server, PORT_BY_ATTEMPT[state]), limit_s) as connection:
                outcome = ask(connection, f"order {state}")
            observe(state, "client", outcome if outcome == "works" else "opens, then fails")
        except OSError as error:
            # A reset that follows the handshake at once can reach connect().
            observe(state, "client", "opens, then fails" if outcome_of(error) == "reset" else outcome_of(error))

    def request(self, limit_s):
        """Sends an order on an open connection. If no answer comes in time, aborts the connection."""
        with self.waiting as connection:
            connection.settimeout(limit_s)
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            observe("requesting", "client", ask(connection, "order requesting"))

    def churn(self):
        visits = []
        ports = itertools.cycle(port for rare in RARE_PORTS for port in (PORT, rare))
        while not is_finishing.wait(CHURN_EVERY_S):
            visits.append(spawn(self.visit, next(ports)))
        for visit in visits:
            visit.join()

    def visit(self, port):
        started_at = time.monotonic()
        try:
            with socket.create_connection((self.server, port), CHURN_LIMIT_S) as connection:
                outcome = ask(connection, "hello")
        except OSError as error:
            outcome = outcome_of(error)
        if outcome != "works":
            observe("churning", "client", outcome)
        elif time.monotonic() - started_at > LATER_S:
            observe("churning", "client", "delayed")

    def retry(self):
        self.reach()
        observe("reconnecting", "client", "works")


def obey(client, command, *arguments):
    if command == "failed":
        has_failed.set()
    if command == "finish":
        is_finishing.set()
    elif client is not None:
        getattr(client, command)(*arguments)
    say(f"done {command}")


def main(end, server=None):
    if end == "server":
        for port in (PORT, *PORT_BY_ATTEMPT.values(), *RARE_PORTS):
            spawn(serve, socket.create_server(("", port)))
    client = Client(server) if end == "client" else None
    say("done start")
    for line in sys.stdin:
        spawn(obey, client, *line.split())


main(*sys.argv[1:])
