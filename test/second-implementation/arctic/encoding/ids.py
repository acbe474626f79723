"""Section 3: ids, keys, versions."""

import hashlib

CROCKFORD = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"
MINUTE_MS = 60_000
HOUR_MS = 60 * MINUTE_MS
DAY_MS = 24 * HOUR_MS
AHEAD_MS = 10 * MINUTE_MS
RECORD_AHEAD_MS = 36_500 * DAY_MS
RETENTION_MS = 30 * DAY_MS


def is_id(prefix, text):
    if not isinstance(text, str) or not text.startswith(prefix + "_"):
        return False
    ulid = text[len(prefix) + 1 :]
    return len(ulid) == 26 and ulid[0] in "01234567" and all(char in CROCKFORD for char in ulid)


def _base32(number, length):
    return "".join(CROCKFORD[(number >> (5 * place)) & 31] for place in reversed(range(length)))


def is_owner(text):
    return is_id("peer", text) or is_operator_key(text)


def is_operator_key(text):
    return is_id("cli", text) or is_id("rot", text)


def fingerprint(owner_id):
    return owner_id[-16:]


def fingerprint_of_key(public_key):
    return _base32(int.from_bytes(hashlib.sha256(public_key).digest()[:10], "big"), 16)


def commits(owner_id, public_key):
    return fingerprint(owner_id) == fingerprint_of_key(public_key)


def id_of_key(prefix, public_key, minted_at_ms):
    return prefix + "_" + _base32(minted_at_ms, 10) + fingerprint_of_key(public_key)


def ulid_of(text):
    return text[-26:]


def time_part(text):
    value = 0
    for char in ulid_of(text)[:10]:
        value = value << 5 | CROCKFORD.index(char)
    return value


def version_at(version):
    return version // 1024


def next_version(previous, now_ms):
    if previous is not None and version_at(previous) <= now_ms + AHEAD_MS:
        return max(previous + 1, now_ms * 1024)
    return now_ms * 1024


def is_ahead(version, now_ms, by_ms=AHEAD_MS):
    return version_at(version) > now_ms + by_ms


def is_expired(version, now_ms):
    return version_at(version) < now_ms - RETENTION_MS


def subject(revocation_id):
    """The peer or client that a revocation ends (section 8)."""
    client, colon, instant = revocation_id.partition(":")
    is_instant = instant.isascii() and instant.isdigit() and len(instant) <= 16
    return client if client.startswith("cli_") and colon and is_instant else revocation_id
