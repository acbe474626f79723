"""Opens a TCP connection, empties connection tracking in some namespaces, and prints what each end then receives.

Arguments: the end that sends first (client or server), the paths of the client's and the server's namespaces, and the
paths of the namespaces that forget the connection.
"""
import ctypes, os, socket, struct, sys, time

CLONE_NEWNET = 0x40000000
NETLINK_NETFILTER = 12
IPCTNL_MSG_CT_DELETE = 1 << 8 | 2
SERVER = ("10.71.3.2", 7100)

first, client_namespace, server_namespace, *forgetting = sys.argv[1:]
libc = ctypes.CDLL(None, use_errno=True)


def socket_in(namespace, *kind):
    if libc.setns(os.open(namespace, os.O_RDONLY), CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), "setns")
    return socket.socket(*kind)


def transfer(sender, receiver, text):
    try:
        sender.sendall(text.encode())
        return receiver.recv(100).decode()
    except OSError as error:
        return type(error).__name__


socket.setdefaulttimeout(15)
listener = socket_in(server_namespace)
listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
listener.bind(SERVER)
listener.listen()
client = socket_in(client_namespace)
client.connect(SERVER)
server, _ = listener.accept()
assert transfer(client, server, "before") == "before"
# A delayed acknowledgement must not be the first packet afterwards.
time.sleep(0.5)

for namespace in forgetting:
    with socket_in(namespace, socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_NETFILTER) as netlink:
        netlink.send(struct.pack("IHHII4x", 20, IPCTNL_MSG_CT_DELETE, 1, 0, 0))

one, other = (client, server) if first == "client" else (server, client)
print(transfer(one, other, "first"), transfer(other, one, "second"))
