#!/bin/sh
# Ignores a request to run an init script.
exit 0
