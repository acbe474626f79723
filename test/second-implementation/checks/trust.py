"""Sections 2.2, 4 and 8 to 11: operators' keys, licenses, members, vouchers, the handshake, invitations."""

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from arctic import handshake, licenses, refusals, takeover, vouchers
from arctic.encoding import ids
from arctic.authority import ENDLESS, Authority, authority_from, consent_bytes, is_consented, operator_seed
from arctic.encoding.text import bytes_from_base64url


def licenses_(vectors):
    roots = vectors["roots"]
    for case in vectors["valid"]:
        yield "valid", case["name"], None, licenses.license_code(roots, case["document"])
        yield "valid", case["name"] + " (hash)", case["hash"], licenses.license_hash(case["document"])
    for case in vectors["refused"]:
        yield "refused", case["name"], case["code"], licenses.license_code(roots, case["document"])
    for case in vectors["customer_limited"]:
        yield "customer_limited", case["name"], case["code"], licenses.license_code(case["roots"], case["document"])
    for case in vectors["successors"]:
        yield "successors", case["name"], case["succeeds"], licenses.succeeds(vectors["held"], case["next"])
    for case in vectors["states"]:
        yield "states", str(case["at_ms"]), case["state"], licenses.state_at(vectors["held"], case["at_ms"])


def _progress(value):
    return value["state"], value["behind_ms"]


def license_states(vectors):
    for case in vectors["steps"]:
        found = licenses.advance(_progress(case["from"]), case["by_dates"], case["elapsed_ms"], case["skews_ms"])
        yield "steps", case["name"], _progress(case["to"]), found
    for case in vectors["runs"]:
        progress, states = _progress(case["from"]), []
        for _ in case["states"]:
            progress = licenses.advance(progress, case["by_dates"], licenses.TICK_MS, [])
            states.append(progress[0])
        yield "runs", case["name"], case["states"], states
    for case in vectors["renewals"]:
        found = licenses.renewed(_progress(case["from"]), case["by_dates"])
        yield "renewals", case["name"], _progress(case["to"]), found


def _endless(value):
    return None if value == ENDLESS else value


def outcome_of(cluster, case, step=1):
    """The results of a case's decisions, in the form of the vectors."""
    authority = Authority(cluster, case["license"], case["decisions"][::step], case["left"][::step])
    clients = [
        {
            "client_id": client.client_id,
            "scopes": sorted(set(client.scopes)),
            "made_by": None if client.maker is None else client.maker.client_id,
            "ended_by": client.ended_by,
            "keys": [
                {
                    "key_id": key.key_id,
                    "opens_until_ms": _endless(key.opens_until),
                    "decides_until": _endless(key.decides_until),
                }
                for key in client.keys
            ],
        }
        for _, client in sorted(authority.clients.items())
    ]
    standings = [[peer, authority.standing_of(peer)] for peer, _ in case["standings"]]
    return {"members": authority.members(), "standings": standings, "clients": clients}


def authority(vectors):
    for case in vectors["cases"]:
        for step in (1, -1):
            found = outcome_of(vectors["cluster"], case, step)
            for part in ("members", "standings", "clients"):
                yield "cases", "%s (%s)" % (case["name"], part), case[part], found[part]


def operator_keys(vectors):
    for section in ("first", "of_client"):
        for case in vectors[section]:
            seed = operator_seed(case["secret"])
            key = Ed25519PrivateKey.from_private_bytes(seed).public_key().public_bytes(Encoding.Raw, PublicFormat.Raw)
            if section == "first":
                key_id = ids.id_of_key("cli", key, case["now_ms"])
            elif ids.commits(case["client_id"], key):
                key_id = case["client_id"]
            else:
                key_id = ids.id_of_key("rot", key, ids.time_part(case["client_id"]))
            expected = [case[name] for name in ("seed", "public_key", "key_id")]
            yield section, repr(case["secret"]), expected, [seed.hex(), key.hex(), key_id]


def consents(vectors):
    for case in vectors["bytes"]:
        yield "bytes", case["record"]["kind"], case["bytes"], consent_bytes(case["record"]).hex()
    for case in vectors["cases"]:
        yield "cases", case["name"], case["consents"], is_consented(case["record"])


def takeovers(vectors):
    held = authority_from(vectors["cluster"], {}, vectors["held"])
    for case in vectors["answering"]:
        yield "answering", case["name"], case["code"], takeover.answering_code(held, case["reason"], case["theirs"])
    for case in vectors["invitations"]:
        found = takeover.invitation_code(
            vectors["self"], vectors["customer_id"], vectors["now_ms"], case["invited"], case["inviter_key"]
        )
        yield "invitations", case["name"], case["code"], found


def vouchers_(vectors):
    signer_key = bytes_from_base64url(vectors["signer_key"])
    for section, expected in (("valid", True), ("refused", False)):
        for case in vectors[section]:
            found = vouchers.is_taken(case["voucher"], signer_key, vectors["customer_id"], vectors["now_ms"])
            yield section, case["name"], expected, found


def handshakes(vectors):
    hello, welcome = vectors["hello"], vectors["welcome"]
    transcript = handshake.transcript_hash(hello, welcome, bytes.fromhex(vectors["binding"]))
    found = handshake.transcript_bytes(hello, welcome, bytes.fromhex(vectors["binding"]))
    yield "transcript_bytes", "byte for byte", vectors["transcript_bytes"], found.hex()
    yield "transcript", "its hash", vectors["transcript"], transcript.hex()
    for role, greeting in (("initiator", hello), ("responder", welcome)):
        signature = vectors["signatures"][role]
        yield "signatures", role, True, handshake.is_signed_by(greeting, role, transcript, signature)
    for case in vectors["refused"]:
        seen = handshake.transcript_hash(case["hello"], case["welcome"], bytes.fromhex(case["binding"]))
        signer = case["hello"] if case["role"] == "initiator" else case["welcome"]
        yield "refused", case["name"], False, handshake.is_signed_by(signer, case["role"], seen, case["signature"])
    for case in vectors["greetings"]:
        yield "greetings", case["name"], case["code"], handshake.greeting_code(case["own"], case["theirs"])


def faults(vectors):
    table = refusals.fault_by_code()
    for case in vectors["faults"]:
        yield "faults", case["code"], case["fault"], table.pop(case["code"], None)
    yield "faults", "the document names no other refusal", {}, table


CHECKS = {
    "authority.json": authority,
    "consents.json": consents,
    "faults.json": faults,
    "handshakes.json": handshakes,
    "license-states.json": license_states,
    "licenses.json": licenses_,
    "operator-keys.json": operator_keys,
    "takeovers.json": takeovers,
    "vouchers.json": vouchers_,
}
