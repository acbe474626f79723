"""Section 8: members and operators."""

import hashlib

from .encoding import ids
from .encoding.ed25519 import verify
from .kinds import KINDS, OWN_ADMISSION
from .encoding.signed import domain
from .encoding.text import bytes_or_none, lp, ms_from_time

DECISIONS = ("credential", "rotation", "admission", "revocation")
SCOPES = (
    "admin", "peers.read", "peers.write", "peers.own", "services.read", "services.write", "credentials.read",
    "credentials.write", "access.read", "access.write",
)
SCOPE_PREFIX = "urn:tillered:arctic:"
ENDLESS = float("inf")


def known_scopes(texts):
    short = [text[len(SCOPE_PREFIX) :] if text.startswith(SCOPE_PREFIX) else text for text in texts]
    return [scope for scope in short if scope in SCOPES]


def includes(scopes, asked):
    return "admin" in scopes or asked in scopes


def consent_bytes(record):
    """Section 2.2."""
    client_id = record["id"] if record["kind"] == "credential" else record["body"]["client_id"]
    return domain("arctic/consent/v1") + lp(record["id"], client_id, record["owner"])


def is_consented(record):
    body = record["body"]
    public_key, consent = bytes_or_none(body["public_key"]), bytes_or_none(body["consent"])
    if public_key is None or consent is None or not ids.commits(record["id"], public_key):
        return False
    return verify(public_key, consent_bytes(record), consent)


def operator_seed(secret):
    """Section 2.2: the seed of the key derived from a client's secret."""
    return hashlib.sha256(domain("arctic/operator/v1") + secret.encode("utf-8")).digest()


def last_version_at(instant_ms):
    """The highest version that can be written at the given time."""
    return (instant_ms + 1) * 1024 - 1


def cutoff_of(decisions_until, removals_until):
    """The highest versions at which an ended client's decisions, and its removals, are valid."""
    times = [ms_from_time(decisions_until), ms_from_time(removals_until)]
    decides, removes = [0 if ms is None else last_version_at(ms) for ms in times]
    return decides, max(decides, removes)


class Key:
    def __init__(self, key_id, client):
        self.key_id, self.client = key_id, client
        self.opens_until, self.decides_until = ENDLESS, ENDLESS
        self.removes_until = ENDLESS

    def is_in_time(self, record):
        is_deletion = record["kind"] == "policy" and record.get("body", {}).get("deleted") is True
        is_removal = is_deletion or record["kind"] == "revocation"
        return record["version"] <= (self.removes_until if is_removal else self.decides_until)


class Client:
    def __init__(self, client_id, scopes, maker):
        self.client_id, self.scopes, self.maker = client_id, scopes, maker
        self.ended_by, self.keys = None, []

    def is_below(self, other):
        above = self.maker
        while above is not None and above is not other:
            above = above.maker
        return above is not None


class Authority:
    def __init__(self, cluster, license_terms, decisions, left):
        self.license = license_terms
        self.clients, self.keys = {}, {}
        self.decisions = sorted(
            (r for r in decisions if r["kind"] in DECISIONS and "body" in r and KINDS[r["kind"]].body(r["body"])),
            key=lambda r: (r["version"], r["id"], r["owner"]),
        )
        self._walk(cluster)
        self._validate_peers(left)

    def _of(self, kind):
        return [record for record in self.decisions if record["kind"] == kind]

    # ---- clients

    def _walk(self, cluster):
        operators = [self.license["operator"]] if "operator" in self.license else []
        root = None
        for operator in operators + self.license.get("former_operators", []):
            root = self.clients.get(operator["client_id"]) or self._add(operator["client_id"], ["admin"], root)
        founder = "cli_" + ids.ulid_of(cluster)
        if any(r["id"] == founder and r["owner"] == founder for r in self._of("credential")):
            self._add(founder, ["admin"], root)
        waiting = list(self.clients.values())
        while waiting:
            client = waiting.pop(0)
            end, removal_end = self._end(client)
            self._rotate(client)
            for key in client.keys:
                key.decides_until = min(key.decides_until, end)
                key.removes_until = min(key.removes_until, removal_end)
                key.opens_until = 0 if client.ended_by is not None else key.opens_until
            for key in client.keys:
                waiting += self._made_by(client, key)

    def _add(self, client_id, scopes, maker):
        client = self.clients[client_id] = Client(client_id, scopes, maker)
        self._add_key(client, client_id)
        return client

    def _add_key(self, client, key_id):
        key = self.keys[key_id] = Key(key_id, client)
        client.keys.append(key)

    def _end(self, client):
        """The highest versions at which a client's decisions, and its removals, are valid."""
        endings, cutoffs = [], [(ENDLESS, ENDLESS)]
        for record in self._of("revocation"):
            decider = self.decider_of(record, "credentials.write") if ids.subject(record["id"]) == client.client_id else None
            if decider is None or not client.is_below(decider):
                continue
            revoked_at = record["body"]["revoked_at"]
            endings.append((ms_from_time(revoked_at), decider.client_id))
            cutoffs.append(cutoff_of(record["body"].get("decisions_until", revoked_at), record["body"].get("removals_until")))
        if endings:
            client.ended_by = min(endings)[1]
        for end in self.license.get("ends", []):
            if end["id"] == client.client_id:
                client.ended_by = "license"
                cutoffs.append(cutoff_of(end.get("decisions_until"), end.get("removals_until")))
                break
        return [min(versions) for versions in zip(*cutoffs)]

    def _rotate(self, client):
        for record in self._of("rotation"):
            body, key = record["body"], self.keys.get(record["owner"])
            if body["client_id"] != client.client_id or not is_consented(record):
                continue
            if key is None or record["version"] > key.decides_until or record["id"] in self.keys:
                continue
            if key.client is not client:
                decider = self.decider_of(record, "credentials.write")
                if decider is None or not client.is_below(decider):
                    continue
            until = ms_from_time(body["replaced_until"])
            opens_until = until if until > ms_from_time(body["rotated_at"]) else 0
            for replaced in client.keys:
                if replaced.key_id in body["replaces"]:
                    replaced.opens_until = min(replaced.opens_until, opens_until)
                    end = max(record["version"], last_version_at(until))
                    replaced.decides_until = min(replaced.decides_until, end)
                    replaced.removes_until = min(replaced.removes_until, end)
            self._add_key(client, record["id"])

    def _made_by(self, client, key):
        made = []
        for record in self._of("credential"):
            if record["owner"] != key.key_id or record["id"] in self.clients:
                continue
            scopes = known_scopes(record["body"]["scopes"])
            is_allowed = self.decider_of(record, "credentials.write") is client
            if is_allowed and all(includes(client.scopes, scope) for scope in scopes) and is_consented(record):
                made.append(self._add(record["id"], scopes, client))
        return made

    def decider_of(self, record, scope):
        key = self.keys.get(record["owner"])
        if key is None or not key.is_in_time(record) or not includes(key.client.scopes, scope):
            return None
        return key.client

    # ---- peers

    def _validate_peers(self, left):
        self.admitted, self.owners = set(), {}
        for record in self._of("admission"):
            if OWN_ADMISSION(record["body"]):
                self._admit_own(record)
            elif self.decider_of(record, "peers.write") is not None:
                self.admitted.add(record["id"])
        revoked = [r["id"] for r in self._of("revocation") if self._may_revoke(r)]
        revoked += [end["id"] for end in self.license.get("ends", [])]
        self._ends = {ids.fingerprint(peer): "left" for peer in left}
        self._ends.update({ids.fingerprint(peer): "revoked" for peer in revoked if ids.is_id("peer", peer)})

    def _admit_own(self, record):
        """Admits a peer that has consented to belong to the signing client."""
        decider = self.decider_of(record, "peers.write") or self.decider_of(record, "peers.own")
        if decider is None or decider.client_id != record["body"]["client_id"] or not is_consented(record):
            return
        self.owners.setdefault(record["id"], decider)
        self.admitted.add(record["id"])

    def _may_revoke(self, record):
        owner = self.decider_of(record, "peers.own")
        is_own = owner is not None and self.owners.get(record["id"]) is owner
        return is_own or self.decider_of(record, "peers.write") is not None

    def standing_of(self, peer):
        end = self._ends.get(ids.fingerprint(peer))
        if end is not None:
            return end
        return "member" if peer in self.admitted else None

    def members(self):
        return sorted(peer for peer in self.admitted if self.standing_of(peer) == "member")


def authority_from(cluster, license_terms, records):
    """Computes the authority from the records that a peer holds."""
    left = [r["owner"] for r in records if r["kind"] == "peer" and r.get("deleted") is True]
    return Authority(cluster, license_terms, records, left)
