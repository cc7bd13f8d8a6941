#!/bin/sh
# Runs rustc for the build of the short form. Optimising a test program takes longer than it saves,
# except for those named here: they compute for long, or judge audio in real time. A profile of
# cargo cannot tell a library from its tests.
case "$CARGO_CRATE_NAME" in
balancer | lease | replica | two_sites | spilled_ram | sim | phones) ;;
*) case " $* " in *" --test "*) exec "$@" -C opt-level=0 ;; esac ;;
esac
exec "$@"
