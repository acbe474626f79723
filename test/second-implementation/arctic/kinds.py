"""Section 6: kinds."""

import re

from .encoding import ids
from .network import parse_cidr
from .shape import (
    address, both, boolean, cidr, exactly, fingerprint, id_of, integer, interface, key32, label, list_of, obj, optional,
    port, signature64, text, time,
)

UNKNOWN_LIMIT = 256
TOMBSTONES_A_LIVE_ONE = 4


class Kind:
    def __init__(self, name, writer, group, retention, is_deletable, limit, id_fits, body):
        self.name, self.writer, self.group, self.retention = name, writer, group, retention
        self.is_deletable, self.limit = is_deletable, limit
        self.id_fits, self.body = id_fits, body


def _decision(name, id_fits, body):
    return Kind(name, "operator", "others", "durable", False, None, lambda id, owner: id_fits(id), body)


def _route(value):
    shape = obj(
        route_id=integer(1),
        priority=integer(),
        weight=optional(integer(1, 100)),
        source_cidr=optional(cidr),
        dest_cidr=optional(cidr),
    )
    if not shape(value):
        return False
    families = {parse_cidr(value[name])[0] for name in ("source_cidr", "dest_cidr") if name in value}
    return len(families) == 1


def _link_name(value):
    return isinstance(value, str) and re.fullmatch(r"[A-Za-z0-9_][A-Za-z0-9_.@-]{0,14}", value) is not None


def _service_rules(value):
    ids_of_routes = [route["route_id"] for route in value["routes"]]
    if len(set(ids_of_routes)) != len(ids_of_routes):
        return False
    return value["requires_interface"] or not value["fully_transparent"]


PEER = obj(
    name=label,
    description=text(1024),
    addresses=list_of(address, 16),
    api_access=exactly("full", "internal"),
    entry=optional(obj(role=exactly("server", "fallback", "none"), claimed_at=time)),
    is_relay=optional(boolean),
    cluster_id=optional(id_of("clu")),
    tunnel=optional(obj(public_key=key32, port=port)),
    pegasus=optional(obj(port=port, tls_fingerprint=fingerprint)),
    tls_fingerprint=fingerprint,
    agent_version=text(64),
    created_at=time,
)
SERVICE = both(
    obj(
        name=label,
        target_peer_id=id_of("peer"),
        transport_type=exactly("tcp"),
        requires_interface=boolean,
        desired_ipv4_cidr=optional(interface(4)),
        desired_ipv6_cidr=optional(interface(6)),
        interface_parent=optional(_link_name),
        fully_transparent=boolean,
        bandwidth_limit_mbps=integer(0),
        routes=list_of(_route, 256),
        created_at=time,
    ),
    _service_rules,
)
CREDENTIAL = obj(public_key=key32, scopes=list_of(text(128), 32), created_at=time, consent=signature64)
SEEN = obj(
    peer_id=id_of("peer"),
    reachable=boolean,
    last_seen_at=optional(time),
    confirmed=optional(integer(0)),
)
CONNECTIVITY = obj(peers=list_of(SEEN, 64))
ROTATION = obj(
    client_id=id_of("cli"),
    public_key=key32,
    replaces=list_of(ids.is_operator_key, 64),
    replaced_until=time,
    rotated_at=time,
    consent=signature64,
)
OWN_ADMISSION = obj(admitted_at=time, client_id=id_of("cli"), public_key=key32, consent=signature64)
REVOCATION = obj(reason=text(1024), revoked_at=time, decisions_until=optional(time))

KINDS = {
    kind.name: kind
    for kind in (
        Kind("peer", "peer", "peers", "durable_tombstone", True, 1, lambda id, owner: id == owner, PEER),
        Kind("service", "peer", "services", "window", True, 1000, lambda id, owner: ids.is_id("svc", id), SERVICE),
        _decision("credential", lambda id: ids.is_id("cli", id), CREDENTIAL),
        _decision("rotation", lambda id: ids.is_id("rot", id), ROTATION),
        _decision("admission", lambda id: ids.is_id("peer", id), obj(admitted_at=time)),
        _decision("revocation", lambda id: ids.is_id("peer", id) or ids.is_id("cli", ids.subject(id)), REVOCATION),
        _decision("policy", lambda id: re.match(r"[0-9]{16}:[a-z]+:.", id) is not None, obj()),
        Kind("connectivity", "peer", "others", "ephemeral", False, 1, lambda id, owner: id == owner, CONNECTIVITY),
    )
}


def group_of(kind):
    return KINDS[kind].group if kind in KINDS else "others"


def place_of(kind):
    """The name under which a kind is counted. All unknown kinds share one name."""
    if kind in KINDS:
        return kind
    return "unknown!" if kind.endswith("!") else "unknown"


def is_durable(record):
    kind = KINDS.get(record["kind"])
    if kind is None:
        return record["kind"].endswith("!")
    if kind.retention == "durable_tombstone":
        return record.get("deleted") is True
    return kind.retention == "durable"


def limit_of(record):
    kind = KINDS.get(record["kind"])
    live = UNKNOWN_LIMIT if kind is None else kind.limit
    if live is None:
        return float("inf")
    return live * TOMBSTONES_A_LIVE_ONE if record.get("deleted") is True else live
