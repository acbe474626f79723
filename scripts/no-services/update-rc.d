#!/bin/sh
# Registers a new init script as disabled.
for word; do
  shift
  [ "$word" = defaults ] && word=defaults-disabled
  set -- "$@" "$word"
done
PATH=${PATH#*:} exec update-rc.d "$@"
