#!/bin/sh
# Allows rustdoc's JSON output on a stable toolchain. Setting the variable for cargo would rebuild most dependencies.
RUSTC_BOOTSTRAP=1 exec rustdoc "$@"
