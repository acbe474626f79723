"""Clients that use much of a gateway's capacity, and their server. Each runs until it is killed."""
import resource, selectors, socket, sys, time

resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)


def serve(first_port, count):
    """Echoes what it receives on each of the ports."""
    selector = selectors.DefaultSelector()
    for port in range(int(first_port), int(first_port) + int(count)):
        listener = socket.create_server(("", port), family=socket.AF_INET6, dualstack_ipv6=True)
        selector.register(listener, selectors.EVENT_READ, "listener")
    print("listening", flush=True)
    while True:
        for key, _ in selector.select():
            if key.data == "listener":
                selector.register(key.fileobj.accept()[0], selectors.EVENT_READ)
            elif not echo(key.fileobj):
                selector.unregister(key.fileobj)
                key.fileobj.close()


def echo(connection):
    try:
        return connection.send(connection.recv(100)) > 0
    except OSError:
        return False


def answers(connection):
    try:
        connection.send(b"x")
        return connection.recv(1) == b"x"
    except OSError:
        return False


def hold(source, server, first_port, count):
    """Keeps one connection to each port. For each line of input, it prints how many of them work."""
    held = []
    for port in range(int(first_port), int(first_port) + int(count)):
        held.append(socket.create_connection((server, port), 60, (source, 0)))
        answers(held[-1])
    print("holding", flush=True)
    for line in sys.stdin:
        print(line.strip(), sum(map(answers, held)), "work", flush=True)


def ask(source, server, port):
    print(answers(socket.create_connection((server, int(port)), 60, (source, 0))))


def scan(source, server):
    """Starts connections to ports 20000 and above, and abandons them."""
    while True:
        for port in range(20000, 60000):
            with socket.socket(type=socket.SOCK_STREAM | socket.SOCK_NONBLOCK) as probe:
                probe.bind((source, 0))
                probe.connect_ex((server, port))
            if port % 50 == 0:
                time.sleep(0.01)


globals()[sys.argv[1]](*sys.argv[2:])
