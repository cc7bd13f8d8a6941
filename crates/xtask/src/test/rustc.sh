#!/bin/sh
# Runs rustc for the build of the short form. These tests put no load on their own code, and
# optimising them takes minutes. A profile of cargo cannot tell a library from its tests.
case "$CARGO_CRATE_NAME" in
node* | tier_protocol | xtask | applications | interface | servlet | user_agent | processes | \
    host | admission | edge | diameter_client | rehome)
    case " $* " in *" --test "*) exec "$@" -C opt-level=0 ;; esac ;;
esac
exec "$@"
