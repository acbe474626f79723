"""A second implementation of docs/internals/protocol.md, written from that document alone."""
