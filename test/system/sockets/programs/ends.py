"""One end of a TCP connection: the calls of its program, and what the program can observe."""
import asyncio
import ctypes
import errno
import fcntl
import random
import select
import socket
import struct
import termios

# Fixed buffers make the amount that a paused reader holds independent of the kernel's settings.
BUFFER_BYTES = 64 * 1024
# Any buffer holds this much, so up to here a paused reader holds nothing back.
BACKLOG_BYTES = 32 * 1024
TCP_REPAIR = 19
SO_ATTACH_FILTER = 26
DROP_ALL = ctypes.create_string_buffer(struct.pack("HBBI", 0x06, 0, 0, 0))

# Each stream repeats this pattern from an offset of its own. The period is a prime, so no buffer's size hides a gap.
PERIOD = 65521
PATTERN = random.Random(1).randbytes(PERIOD) * 2


def queue_length(sock, request):
    return struct.unpack("i", fcntl.ioctl(sock, request, b"\0\0\0\0"))[0]


async def until_writable(sock, limit_s):
    """Returns False if the socket is neither writable nor broken within the limit."""
    loop = asyncio.get_running_loop()
    is_writable = loop.create_future()

    def finish(outcome):
        loop.remove_writer(sock)
        timer.cancel()
        is_writable.set_result(outcome)

    loop.add_writer(sock, finish, True)
    timer = loop.call_later(limit_s, finish, False)
    return await is_writable


def has_sent_only_syns(sock):
    info = sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 140)
    total_retrans, segs_out = struct.unpack_from("I32xI", info, 100)
    return segs_out == 1 + total_retrans


def seconds_since_last_ack(sock):
    info = sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 60)
    return struct.unpack_from("I", info, 56)[0] / 1000


def events_of(sock):
    poll = select.poll()
    poll.register(sock, select.POLLRDHUP)
    return sum(events for _, events in poll.poll(0))


class End:
    def __init__(self, offset):
        self.offset = offset
        self.peer = None
        # None before the connection opens and after the program has closed it.
        self.sock = None
        self.frozen_sock = None
        # The call that has closed the socket.
        self.closed_by = None
        # A new connection has taken the ports, so the kernel resets what is left of the old connection.
        self.is_replaced = False
        self.is_paused = False
        self.is_shut = False
        self.is_stuck = False
        self.is_corrupt = False
        self.is_cut = False
        self.written = self.acknowledged = self.consumed = self.received = 0
        # The bytes and the FIN that this end has sent since its peer last had everything.
        self.in_flight = 0
        self.input = "open"
        self.has_failed = False

    def send(self, most):
        """Returns how many bytes the kernel has taken, or None after an error."""
        start = (self.offset + self.written) % PERIOD
        try:
            count = self.sock.send(PATTERN[start : start + min(most, PERIOD)])
        except BlockingIOError:
            return 0
        except OSError as error:
            self.fail(error.errno)
            return None
        self.written += count
        self.in_flight += count
        return count

    async def write(self, size, patience_s):
        """Blocks like a write with a timeout. The timeout is short if the peer is known not to read."""
        while size > 0:
            count = self.send(size)
            if count is None:
                return
            size -= count
            if count > 0:
                continue
            is_unread = self.peer.is_paused and self.peer.sock is not None
            if not await until_writable(self.sock, 0.3 if is_unread else patience_s):
                self.is_stuck = self.is_stuck or not is_unread
                return

    def read_in_background(self):
        if self.sock is not None and not self.is_paused:
            asyncio.get_running_loop().add_reader(self.sock, self.read_once)

    def stop_reading(self):
        asyncio.get_running_loop().remove_reader(self.sock)

    def read_once(self):
        try:
            data = self.sock.recv(PERIOD)
        except BlockingIOError:
            return
        except OSError as error:
            self.fail(error.errno)
            return
        start = (self.peer.offset + self.consumed) % PERIOD
        self.is_corrupt = self.is_corrupt or data != PATTERN[start : start + len(data)]
        self.consumed += len(data)
        if not data:
            self.stop_reading()

    def pause(self):
        self.is_paused = True
        self.stop_reading()

    def shutdown(self):
        self.look()
        self.is_shut = True
        self.in_flight += 1
        try:
            self.sock.shutdown(socket.SHUT_WR)
        except OSError as error:
            if error.errno != errno.ENOTCONN:
                raise

    def close(self, call):
        self.look()
        self.stop_reading()
        sock, self.sock, self.closed_by = self.sock, None, call
        if call == "freeze":
            sock.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", 1, ctypes.addressof(DROP_ALL)))
            self.frozen_sock = sock
            return
        if call == "reset":
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        if call == "vanish":
            sock.setsockopt(socket.IPPROTO_TCP, TCP_REPAIR, 1)
        sock.close()

    def start_keepalives(self):
        for option, value in ((socket.TCP_KEEPIDLE, 1), (socket.TCP_KEEPINTVL, 1), (socket.TCP_KEEPCNT, 4)):
            self.sock.setsockopt(socket.IPPROTO_TCP, option, value)
        self.sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)

    def fail(self, code):
        """The kernel reports an error to one call only. A reset after a FIN is EPIPE, and reads still see the FIN."""
        self.has_failed = True
        if self.input == "open":
            self.input = "EOF" if code == errno.EPIPE else errno.errorcode[code]

    def look(self):
        """Updates the observations without reading."""
        if self.sock is None:
            return
        # Poll first. A reset that arrives between the two calls would otherwise look like a FIN.
        events = events_of(self.sock)
        if code := self.sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):
            self.fail(code)
        elif events & select.POLLRDHUP and self.input == "open":
            self.input = "EOF"
        self.received = self.consumed + queue_length(self.sock, termios.FIONREAD)
        self.acknowledged = max(self.acknowledged, self.written - queue_length(self.sock, termios.TIOCOUTQ))

    @property
    def has_died(self):
        return self.closed_by in ("vanish", "freeze")

    @property
    def has_aborted(self):
        """A closed socket also answers data that its program has not read with a reset."""
        return self.closed_by is not None and (self.closed_by != "close" or self.peer.written > self.consumed)

    @property
    def has_sent_fin(self):
        return self.is_shut or self.closed_by == "close"

    @property
    def is_backlogged(self):
        return self.sock is not None and self.is_paused and self.peer.written - self.consumed > BACKLOG_BYTES

    @property
    def is_waiting(self):
        """Whether something that the peer has done has yet to reach this end."""
        if self.sock is None or self.is_backlogged:
            return False
        if not self.is_paused and self.consumed < self.received:
            return True
        if self.has_failed or (self.is_shut and self.input != "open"):
            return False
        if self.peer.has_aborted or self.peer.is_replaced:
            return True
        return self.input == "open" and (self.received < self.peer.written or self.peer.has_sent_fin)

    def observation(self):
        output = "shut" if self.is_shut else "fails" if self.has_failed else "blocks" if self.is_stuck else "works"
        return {
            "is_open": self.sock is not None,
            "written": self.written,
            "acknowledged": self.acknowledged,
            "received": self.received,
            "input": self.input,
            "output": output,
            "is_corrupt": self.is_corrupt,
            "has_sent_fin": self.has_sent_fin,
            "is_backlogged": self.is_backlogged,
            "is_cut": self.is_cut,
        }
