"""Sections 5 and 7.1: records, their proofs, and which of two records wins."""

from .encoding import ids
from .encoding.signed import content_hash, is_sealed_by, signed_bytes
from .encoding.text import BASE64URL, Refused, bytes_or_none
from .shape import characters, integer

LOWER = "abcdefghijklmnopqrstuvwxyz"
KIND_REST = LOWER + "0123456789._-"
ID_CHARACTERS = LOWER + LOWER.upper() + "0123456789._:-"
RECORD_BYTES = 8192


def registry_key(record):
    return "%s|%s|%s" % (record["kind"], record["owner"], record["id"])


def is_tombstone(record):
    return record.get("deleted") is True


def _is_kind(text):
    if not isinstance(text, str):
        return False
    name = text[:-1] if text.endswith("!") else text
    return 1 <= len(name) <= 63 and name[0] in LOWER and all(char in KIND_REST for char in name)


def _is_id(text):
    return isinstance(text, str) and 1 <= len(text) <= 128 and all(char in ID_CHARACTERS for char in text)


def has_shape(value):
    if not isinstance(value, dict):
        return False
    if not (_is_kind(value.get("kind")) and _is_id(value.get("id")) and ids.is_owner(value.get("owner"))):
        return False
    if not characters(BASE64URL, 43)(value.get("key")) or not characters(BASE64URL, 86)(value.get("signature")):
        return False
    if not integer(1)(value.get("version")) or not ids.is_id("cust", value.get("customer_id")):
        return False
    is_live = isinstance(value.get("body"), dict) and "deleted" not in value
    is_dead = value.get("deleted") is True and "body" not in value
    return is_live or is_dead


def proof_code(record):
    """Section 5: None if a record's key and signature are valid."""
    public_key = bytes_or_none(record["key"], 32)
    if public_key is None or not ids.commits(record["owner"], public_key):
        return "record_key_mismatch"
    try:
        signed_bytes("record", record)
    except Refused:
        return "record_malformed"
    return None if is_sealed_by("record", public_key, record) else "record_signature_invalid"


def rank(record):
    """Section 7.1: if two records share a key, the record with the higher rank wins."""
    version = -record["version"] if ids.is_operator_key(record["owner"]) else record["version"]
    return (is_tombstone(record), version, content_hash(record))


def are_equivocal(a, b):
    return a["version"] == b["version"] and content_hash(a) != content_hash(b)


