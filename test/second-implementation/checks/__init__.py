"""One function per vector file. Each yields (section, name, expected, found); `found` never depends on `expected`."""

from . import encoding, trust, registry, wire

CHECKS = {**encoding.CHECKS, **trust.CHECKS, **registry.CHECKS, **wire.CHECKS}
