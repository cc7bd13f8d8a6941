#!/bin/sh
# Runs rustc for the crates of this workspace in a profile-guided build. RUSTFLAGS would also build
# all libraries twice more, and would optimise those for size that the training does not use.
# A package has no line tables, so none are made.
if [ -n "$REHOME_PGO_PROFILE" ]; then
    exec "$@" -C debuginfo=0 -C profile-use="$REHOME_PGO_PROFILE" -C llvm-args=-disable-vp
fi
case " $* " in
# Each crate has its counters before the program is linked, so optimising the whole only takes time.
*" lto=fat "*) set -- "$@" -C opt-level=0 ;;
esac
# The counters live in a mapped file, because the training kills hosts. LLVM cannot profile values so.
exec "$@" -C debuginfo=0 -C profile-generate \
    -C llvm-args=-runtime-counter-relocation -C llvm-args=-disable-vp
