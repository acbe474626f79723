"""Section 12.4: digests."""

import hashlib

from .kinds import group_of
from .records import registry_key
from .encoding.signed import content_hash
from .encoding.text import base64url, lp

GROUPS = ("peers", "services", "others")


def sha256(data):
    return hashlib.sha256(data).digest()


def bucket_of(key):
    return sha256(key.encode("utf-8"))[0]


def bucket_hashes(records, group):
    entries = [{} for _ in range(256)]
    for record in records:
        if group_of(record["kind"]) == group:
            key = registry_key(record)
            entry = lp(key, str(record["version"])) + content_hash(record)
            entries[bucket_of(key)][key.encode("utf-8")] = entry
    return [sha256(b"".join(bucket[key] for key in sorted(bucket))) for bucket in entries]


def hashes_of(records):
    return {group: base64url(sha256(b"".join(bucket_hashes(records, group)))) for group in GROUPS}


def short_hashes_of(records, group):
    return [base64url(data[:8]) for data in bucket_hashes(records, group)]
