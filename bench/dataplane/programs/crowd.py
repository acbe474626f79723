"""
crowd.py serve: sends as many bytes as a client's first line says, then echoes.
crowd.py ADDRESS IDLE DOWNLOADS: opens idle connections, then downloads that stall at full speed, and prints "holding".
When its input ends, it uses every connection again, and prints how many failed.
"""
import asyncio
import resource
import socket
import sys

PORT = 9600
BEFORE_STALL, AFTER_STALL, ENDLESS = 8 << 20, 4 << 20, 1 << 40
PIECE = memoryview(bytes(1 << 18))
loop = asyncio.new_event_loop()


async def answer(connection):
    with connection:
        try:
            for _ in range(int(await loop.sock_recv(connection, 32)) // len(PIECE)):
                await loop.sock_sendall(connection, PIECE)
            while True:
                await loop.sock_sendall(connection, b"x")
                if not await loop.sock_recv(connection, 1):
                    return
        except (OSError, ValueError):
            pass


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


async def crowd(address, idle, downloads):
    turn = asyncio.Semaphore(50)

    async def begin(size):
        async with turn:
            connection = socket.socket(type=socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
            await loop.sock_connect(connection, (address, PORT))
            await loop.sock_sendall(connection, str(size).encode())
            await read(connection, BEFORE_STALL if size else 1)
            return connection

    async def resume(connection, size):
        async with turn:
            with connection:
                await loop.sock_sendall(connection, b"x")
                await read(connection, AFTER_STALL if size else 1)

    sizes = [0] * idle + [ENDLESS] * downloads
    connections = await asyncio.gather(*map(begin, sizes), return_exceptions=True)
    print("holding", flush=True)
    await loop.run_in_executor(None, sys.stdin.read)
    outcomes = await asyncio.gather(*map(resume, connections, sizes), return_exceptions=True)
    print(f"failed: {sum(outcome is not None for outcome in outcomes)}")


resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
loop.run_until_complete(serve() if sys.argv[1] == "serve" else crowd(sys.argv[1], int(sys.argv[2]), int(sys.argv[3])))
