"""
crowd.py serve: sends as many bytes as a client's first line says, then echoes. For a negative number, it sends a feed of tiny updates.
crowd.py ADDRESS IDLE DOWNLOADS FEEDS: opens idle connections, downloads that stall at full speed, and feeds that it does not read,
and prints "holding". When its input ends, it uses every connection again, and prints how many failed.
"""
import asyncio
import resource
import socket
import sys

PORT = 9600
BEFORE_STALL, AFTER_STALL, ENDLESS = 8 << 20, 4 << 20, 1 << 40
# A feed starts with a snapshot that fills the kernels' buffers, so that its updates wait in the gateway's worker.
FEED, SNAPSHOT, UPDATE, UPDATE_EVERY_S = -1, 160_000, 16, 0.1
PIECE = memoryview(bytes(1 << 18))
loop = asyncio.new_event_loop()


async def answer(connection):
    with connection:
        try:
            size = int(await loop.sock_recv(connection, 32))
            if size == FEED:
                await feed(connection)
            for _ in range(size // len(PIECE)):
                await loop.sock_sendall(connection, PIECE)
            while True:
                await loop.sock_sendall(connection, b"x")
                if not await loop.sock_recv(connection, 1):
                    return
        except (OSError, ValueError):
            pass


async def feed(connection):
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    await loop.sock_sendall(connection, PIECE[:SNAPSHOT])
    while True:
        await loop.sock_sendall(connection, PIECE[:UPDATE])
        await asyncio.sleep(UPDATE_EVERY_S)


async def serve():
    listener, answers = socket.create_server(("", PORT), backlog=4096), set()
    listener.setblocking(False)
    print("listening", flush=True)
    while True:
        answers.add(task := loop.create_task(answer((await loop.sock_accept(listener))[0])))
        task.add_done_callback(answers.discard)


async def read(connection, left):
    while left > 0:
        if not (data := await asyncio.wait_for(loop.sock_recv(connection, min(left, len(PIECE))), 60)):
            raise ConnectionError("the stream has ended")
        left -= len(data)


async def crowd(address, idle, downloads, feeds):
    turn = asyncio.Semaphore(50)

    async def begin(size):
        async with turn:
            connection = socket.socket(type=socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
            if size == FEED:
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            await loop.sock_connect(connection, (address, PORT))
            await loop.sock_sendall(connection, str(size).encode())
            await read(connection, BEFORE_STALL if size == ENDLESS else 1)
            return connection

    async def resume(connection, size):
        async with turn:
            with connection:
                await loop.sock_sendall(connection, b"x")
                await read(connection, {0: 1, ENDLESS: AFTER_STALL, FEED: SNAPSHOT + UPDATE}[size])

    sizes = [0] * idle + [ENDLESS] * downloads + [FEED] * feeds
    connections = await asyncio.gather(*map(begin, sizes), return_exceptions=True)
    print("holding", flush=True)
    await loop.run_in_executor(None, sys.stdin.read)
    outcomes = await asyncio.gather(*map(resume, connections, sizes), return_exceptions=True)
    print(f"failed: {sum(outcome is not None for outcome in outcomes)}")


resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
loop.run_until_complete(serve() if sys.argv[1] == "serve" else crowd(sys.argv[1], *map(int, sys.argv[2:])))
