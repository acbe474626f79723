"""Section 12.1: the shapes of messages."""

from .encoding import ids
from .shape import (
    any_value, boolean, characters, document, exactly, id_of, integer, list_of, obj, optional, text, time, tuple_of,
)
from .encoding.strict_json import parse_json
from .encoding.text import BASE64URL, Refused

FRAME_BYTES = 1024 * 1024
MOST = 8192

short = text(128)
owner = ids.is_owner
bytes32 = characters(BASE64URL, 43)
signature = characters(BASE64URL, 86)
short_hash = characters(BASE64URL, 11)
group = exactly("peers", "services", "others")
hashes = obj(peers=bytes32, services=bytes32, others=bytes32)
records = list_of(any_value, MOST)
GREETING = dict(
    protocol=integer(1, 1000),
    challenge=bytes32,
    peer_id=id_of("peer"),
    public_key=bytes32,
)


def _exactly_256(check):
    return lambda value: list_of(check, 256)(value) and len(value) == 256


def _is_range(value):
    return any(characters("0123456789abcdef", digits)(value) for digits in range(2, 8))


RANGES = list_of(tuple_of(_is_range, text(11 * 1024)), 256)
INVITATION = obj(cluster_id=id_of("clu"), records=list_of(any_value, 1024))

MESSAGES = {
    "hello": obj(**GREETING),
    "welcome": obj(**GREETING, signature=signature),
    "proof": obj(signature=signature, license=document, invitation=optional(INVITATION), voucher=optional(document)),
    "refusal": obj(code=short),
    "guest": obj(standing=exactly("unknown", "left", "revoked")),
    "heartbeat": obj(
        boot=short,
        seq=integer(1),
        time=time,
        cluster_id=optional(id_of("clu")),
        license_id=optional(id_of("lic")),
        license_hash=optional(bytes32),
        license_issued_at=optional(time),
        observed_host=optional(short),
        hashes=hashes,
        records=records,
    ),
    "push": obj(records=records),
    "offer": obj(entries=list_of(tuple_of(short, owner, short, integer(1)), MOST)),
    "want": obj(keys=list_of(tuple_of(short, owner, short), MOST)),
    "buckets": obj(group=group, hashes=_exactly_256(short_hash), is_answer=boolean, has_ranges=optional(boolean)),
    "ranges": obj(group=group, split=RANGES, listed=RANGES, is_answer=boolean),
    "ping": obj(nonce=short),
    "pong": obj(nonce=short, hashes=optional(hashes)),
    "voucher": obj(voucher=document),
    "voucher_wanted": obj(),
    "duplicate": obj(boots=tuple_of(short, short)),
    "license_wanted": obj(hash=bytes32),
    "license": obj(document=document),
    "call": obj(call=short, body=text()),
    "answer": obj(call=short, body=text()),
}


def frame_code(frame):
    """None if the frame is a valid message."""
    if len(frame.encode("utf-8", "surrogatepass")) > FRAME_BYTES:
        return "frame_too_large"
    try:
        value = parse_json(frame)
    except Refused:
        return "frame_malformed"
    kind = value.get("type") if isinstance(value, dict) else None
    check = MESSAGES.get(kind) if isinstance(kind, str) else None
    return None if check is not None and check(value) else "frame_malformed"
