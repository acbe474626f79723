"""Inverts every expectation in the vector files, one at a time. The checks must detect each change."""

import copy

# The fields with expected results, by file and section. Some sections have no such field, because being in the section
# is the expectation. `MOVES` moves their cases into another section.
FIELDS = {
    "authority.json": {"cases": ["members", "standings", "clients"]},
    "base64url.json": {"valid": ["bytes", "text"], "refused": ["reason"]},
    "canonical-json.json": {"valid": ["canonical"], "after_others": ["canonical"], "refused": ["reason"]},
    "cidrs.json": {"matches": ["matches"]},
    "consents.json": {"bytes": ["bytes"], "cases": ["consents"]},
    "digests.json": {
        "places": ["group", "key", "bucket", "content_hash"], "registries": ["hashes", "buckets"],
    },
    "faults.json": {"faults": ["fault", "code"]},
    "handshakes.json": {"greetings": ["code"]},
    "ids.json": {"peer_ids": ["id", "minted_at_ms"], "committed": ["commits"]},
    "validation.json": {"single": ["code"], "frames": ["codes", "current"], "guests": ["codes", "current"]},
    "kinds.json": {
        "kinds": ["writer", "group", "retention", "is_deletable", "limit_per_owner"], "ids": ["valid"], "bodies": ["valid"],
    },
    "license-states.json": {"steps": ["to"], "runs": ["states"], "renewals": ["to"]},
    "licenses.json": {
        "valid": ["hash"], "refused": ["code"], "customer_limited": ["code"], "successors": ["succeeds"],
        "states": ["state"],
    },
    "merge.json": {"sets": ["equivocations"]},
    "messages.json": {"changes": ["code"], "frames": ["code"], "long": ["code"]},
    "operator-keys.json": {"first": ["seed", "public_key", "key_id"], "of_client": ["seed", "public_key", "key_id"]},
    "overlay.json": {"cases": ["targets", "watched"]},
    "quotas.json": {"cases": ["outcome", "evicted"]},
    "records.json": {"valid": ["hash"], "refused": ["code"], "digests": ["hashes"]},
    "signatures.json": {"cases": ["valid", "reason", "key_acceptable", "key_reason"]},
    "signed-bytes.json": {"signed": ["bytes", "content_hash", "public_key"], "domains": ["bytes"], "framed": ["bytes"]},
    "takeovers.json": {"answering": ["code"], "invitations": ["code"]},
    "times.json": {"valid": ["at_ms"], "written": ["text"]},
    "versions.json": {"next": ["version"], "instants": ["at_ms"], "judged": ["code"], "renewals": ["due_ms"]},
    "vouchers.json": {},
}
# The expected result is an index into a list. Replace it with another index into that list.
OTHER_INDEX = {"merge.json": [("sets", "kept", "records")]}
MOVES = {
    "cidrs.json": [("valid", "refused"), ("refused", "valid")],
    "ids.json": [("valid", "refused"), ("refused", "valid")],
    "vouchers.json": [("valid", "refused"), ("refused", "valid")],
}
SWAPS = {"records.json": [("order", "kept", "beaten")]}


def flipped(name, vectors):
    """(name of the inverted expectation, vectors with it) for every expectation of a file."""
    for section, fields in FIELDS.get(name, {}).items():
        for index, case in enumerate(vectors[section]):
            for field in fields:
                yield "%s[%d].%s" % (section, index, field), _with(vectors, section, index, {field: turned(case[field])})
    for section, field, of in OTHER_INDEX.get(name, []):
        for index, case in enumerate(vectors[section]):
            other = (case[field] + 1) % len(case[of])
            if case[of][other] != case[of][case[field]]:
                yield "%s[%d].%s" % (section, index, field), _with(vectors, section, index, {field: other})
    for source, target in MOVES.get(name, []):
        for index, case in enumerate(vectors[source]):
            moved = {**vectors, target: vectors[target] + [_named(case)]}
            yield "%s[%d] as %s" % (source, index, target), moved
    for section, one, other in SWAPS.get(name, []):
        for index, case in enumerate(vectors[section]):
            swapped = {one: case[other], other: case[one]}
            yield "%s[%d] %s and %s" % (section, index, one, other), _with(vectors, section, index, swapped)


def narrowed(vectors, turned_vectors):
    """Keeps only the changed section, so that each expectation does not cost a check of the whole file."""
    small = {}
    for section, value in turned_vectors.items():
        if isinstance(value, list) and value is vectors[section] and section not in ("held", "roots", "messages", "peers"):
            small[section] = []
        elif isinstance(value, list) and value is not vectors[section]:
            before = vectors[section]
            small[section] = [case for index, case in enumerate(value) if index >= len(before) or case is not before[index]]
        else:
            small[section] = value
    return small


def turned(value):
    if isinstance(value, bool):
        return not value
    if isinstance(value, int):
        return value + 1
    if isinstance(value, str):
        return ("0" if value[:1] != "0" else "1") + value[1:]
    if isinstance(value, list):
        return value + [["turned", "turned"]] if value and isinstance(value[0], list) else value + ["turned"]
    if isinstance(value, dict):
        # Changes every member for checks that read members by name, and adds one for checks that compare whole objects.
        return {**{key: turned(inner) for key, inner in value.items()}, "turned": "turned"}
    return "turned"


def _with(vectors, section, index, changes):
    cases = list(vectors[section])
    cases[index] = {**copy.deepcopy(cases[index]), **changes}
    return {**vectors, section: cases}


def _named(case):
    return {"name": "moved", **case} if isinstance(case, dict) else case
