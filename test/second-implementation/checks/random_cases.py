"""Random cases with the first implementation's results, written by test/conformance/second-implementation.test.ts."""

from arctic import kinds, licenses, messages, network, records, refusals
from arctic.encoding import ids, strict_json, text
from arctic.registry import Receiver
from arctic.encoding.text import Refused, bytes_from_base64url
from checks.trust import outcome_of


def _json(data):
    try:
        value = strict_json.parse_json(data)
    except Refused:
        return "refused", None
    try:
        return "signable", text.canonical_json(value)
    except Refused:
        return "unsignable", None


def _has_shape(source):
    try:
        return records.has_shape(strict_json.parse_json(source))
    except Refused:
        return False


def _value(source):
    try:
        return strict_json.parse_json(source)
    except Refused:
        return None


def random_cases(setting, roots):
    faults = refusals.fault_by_code()

    def check(vectors):
        for case in vectors["json"]:
            data = bytes.fromhex(case["bytes"])
            yield "json", repr(data), (case["outcome"], case["canonical"]), _json(data)
        for case in vectors["frames"]:
            yield "frames", repr(case["text"]), case["code"], messages.frame_code(case["text"])
        for case in vectors["texts"]:
            source = case["text"]
            data = text.bytes_or_none(source)
            found = [
                text.ms_from_time(source),
                network.parse_cidr(source) is not None,
                network.parse_address(source) is not None,
                ids.is_id("peer", source),
                None if data is None else data.hex(),
            ]
            expected = [case[name] for name in ("at_ms", "is_cidr", "is_address", "is_peer_id", "bytes")]
            yield "texts", repr(source), expected, found
        for case in vectors["shapes"]:
            yield "shapes", repr(case["text"]), case["has_shape"], _has_shape(case["text"])
        for case in vectors["bodies"]:
            body = _value(case["text"])
            found = isinstance(body, dict) and bool(kinds.KINDS[case["kind"]].body(body))
            yield "bodies", case["kind"] + " " + repr(case["text"]), case["understood"], found
        for case in vectors["licenses"]:
            found = licenses.license_code(roots, _value(case["text"]))
            yield "licenses", repr(case["text"]), case["code"], found
        for index, case in enumerate(vectors["authorities"]):
            expected = {part: case[part] for part in ("members", "standings", "clients")}
            yield "authorities", str(index), expected, outcome_of(vectors["cluster"], case)
        for index, case in enumerate(vectors["validation"]):
            receiver = Receiver(setting, faults)
            codes = receiver.take(case["records"])
            found = [codes, sorted(receiver.current)]
            yield "validation", str(index), [case["codes"], sorted(set(case["current"]))], found

    return check


