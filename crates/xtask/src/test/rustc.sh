#!/bin/sh
# Runs rustc for the build of the short form. These unit tests put no load on their own code, and
# optimising them takes minutes. A profile of cargo cannot tell a library from its tests.
case "$CARGO_CRATE_NAME: $* " in
node:*" --test "* | tier_protocol:*" --test "* | cli:*" --test "* | xtask:*" --test "*)
    exec "$@" -C opt-level=0 ;;
esac
exec "$@"
