"""Sections 7.2 and 7.4: a receiver's checks in their order, and quotas."""

from .encoding import ids
from .authority import authority_from
from .encoding.ed25519 import key_reason
from .kinds import KINDS, is_durable, limit_of, place_of
from .records import RECORD_BYTES, are_equivocal, has_shape, is_tombstone, rank, registry_key
from .encoding.signed import is_sealed_by, signed_bytes
from .encoding.text import Refused, bytes_or_none

FIRST_KINDS = ("credential", "rotation", "admission", "revocation", "peer")
FAULTS_A_MINUTE = 20


def in_gossip_order(records):
    """Section 12.6; a stable sort."""
    return sorted(records, key=lambda r: FIRST_KINDS.index(r["kind"]) if r["kind"] in FIRST_KINDS else len(FIRST_KINDS))


def room_for(limit, durable, held, incoming):
    """Section 7.4 over heads of one state, [version, id] or [version, id, kind]: (outcome, evicted id)."""
    if len(held) < limit:
        return "free", None
    order = (lambda head: tuple(head)) if durable else (lambda head: tuple(head[1:]))
    last = max(held, key=order)
    return ("evict", last) if order(incoming) < order(last) else ("full", None)


class Receiver:
    def __init__(self, setting, faults, is_guest=False):
        """`is_guest`: the sender is not a member."""
        self.self_id, self.now_ms = setting["self"], setting["now_ms"]
        self.cluster, self.customer_id = setting["cluster"], setting["customer_id"]
        self.faults, self.is_guest = faults, is_guest
        held = setting["held"]
        self.held = {registry_key(record): record for record in held}
        self.keys = {record["owner"]: record["key"] for record in held}
        self.current = set()

    def take(self, values):
        """The codes of the refusals, sorted, for the values of one frame."""
        codes = []
        queue = []
        for value in values:
            if has_shape(value):
                queue.append(value)
            else:
                codes.append("record_malformed")
        waiting = in_gossip_order(queue)
        progressed = True
        while progressed and waiting:
            progressed = False
            unknown = []
            for record in waiting:
                if self._faults_in(codes) > FAULTS_A_MINUTE:
                    return sorted(codes)
                code = self._take_one(record)
                if code is None:
                    progressed = True
                elif code == "record_owner_unknown":
                    unknown.append(record)
                else:
                    codes.append(code)
            waiting = unknown
        return sorted(codes + ["record_owner_unknown"] * len(waiting))

    def _faults_in(self, codes):
        return sum(1 for code in codes if self.faults[code] == "sender")

    def _take_one(self, record):
        code = self._validate(record)
        if code is not None:
            return code
        key = registry_key(record)
        held = self.held.get(key)
        if held is not None and are_equivocal(held, record) and rank(held) > rank(record):
            return "record_superseded"
        self.held[key] = record
        self.keys[record["owner"]] = record["key"]
        self.current.add(key)
        return None

    def _validate(self, record):
        if record["customer_id"] != self.customer_id:
            return "record_foreign"
        held = self.held.get(registry_key(record))
        if held is not None:
            if (held["version"], held["signature"]) == (record["version"], record["signature"]):
                return "record_held"
            if is_tombstone(held) != is_tombstone(record):
                is_beaten = is_tombstone(held)
            else:
                is_beaten = rank(held)[1] > rank(record)[1]
            if is_beaten:
                return "record_superseded"
        public_key = bytes_or_none(record["key"], 32)
        if public_key is None or not ids.commits(record["owner"], public_key):
            return "record_key_mismatch"
        if ids.is_ahead(record["version"], self.now_ms, ids.RECORD_AHEAD_MS):
            return "record_ahead"
        is_own = record["owner"] == self.self_id
        ends_later_write = is_tombstone(record) and held is not None and held["version"] > record["version"]
        is_excepted = is_durable(record) or (is_own and not ends_later_write)
        if not is_excepted and ids.is_expired(record["version"], self.now_ms):
            return "record_too_old"
        code = None if is_own else self._owner_code(record)
        if code is not None:
            return code
        kind = KINDS.get(record["kind"])
        if kind is not None and (kind.writer == "operator") != ids.is_operator_key(record["owner"]):
            return "record_malformed"
        if kind is not None and not kind.id_fits(record["id"], record["owner"]):
            return "record_id_refused"
        if kind is not None and is_tombstone(record) and not kind.is_deletable:
            return "record_not_deletable"
        return self._validate_content(record, held, public_key)

    def _owner_code(self, record):
        owner = record["owner"]
        authority = authority_from(self.cluster, {}, self.held.values())
        if ids.is_operator_key(owner):
            key = authority.keys.get(owner)
            if key is None:
                return "record_owner_unknown"
            is_shown_by_guest = self.is_guest and key.opens_until <= self.now_ms
            return "record_owner_ended" if not key.is_in_time(record) or is_shown_by_guest else None
        if owner not in authority.admitted:
            return "record_owner_unknown"
        standing = authority.standing_of(owner)
        is_taken = standing == "member" or is_durable(record)
        is_shown_by_guest = self.is_guest and standing == "revoked"
        return None if is_taken and not is_shown_by_guest else "record_owner_ended"

    def _validate_content(self, record, held, public_key):
        try:
            data = signed_bytes("record", record)
        except Refused:
            return "record_malformed"
        if len(data) > RECORD_BYTES:
            return "record_too_large"
        if held is not None and rank(held) == rank(record):
            return "record_held"
        if self._has_no_room(record, held):
            return "record_quota"
        if not is_sealed_by("record", public_key, record):
            return "record_signature_invalid"
        if self.keys.get(record["owner"]) != record["key"] and key_reason(public_key) is not None:
            return "record_key_mismatch"
        return None

    def _has_no_room(self, record, held):
        if held is not None:
            return False
        head = lambda one: (one["version"], one["id"], one["kind"])
        place = lambda one: (one["owner"], place_of(one["kind"]), is_tombstone(one))
        same = [head(other) for other in self.held.values() if place(other) == place(record)]
        outcome, _ = room_for(limit_of(record), is_durable(record), same, head(record))
        return outcome == "full"


