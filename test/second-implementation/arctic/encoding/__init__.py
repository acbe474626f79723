"""Texts, JSON, ids and signatures."""
