#!/usr/bin/env bash
# Compiles one of Asterism's crates for `make demo` and `make test`, whose users wait for a first build.
# Cargo calls this script as RUSTC_WORKSPACE_WRAPPER, and keeps its output apart from that of other builds.
#
# Where Cargo.toml asks for optimisation, LLVM takes up to four fifths of the time. Most of that code is small generic
# functions of the standard library. Inlining them gives much of the speed for a small part of that time, like -Og in
# GCC. rustc has no such level, so this script adds the passes to a build without optimisation.
simplify='sroa,early-cse,instcombine<no-verify-fixpoint>,simplifycfg'
passes="function(sroa,simplifycfg),cgscc(inline,function($simplify),function-attrs),globaldce"
light=(-C opt-level=0 -C debug-assertions=off -C "passes=$passes")
# LLVM inlines only within a unit, which matters for the crates that tests keep busy.
[[ " $* " != *" opt-level=2 "* ]] || light+=(-C codegen-units=1)

# The tests of the firewall's compiler would lose more time than its build saves.
[[ $CARGO_PKG_NAME != asterism-firewall && $CARGO_PKG_NAME != asterism-openflow ]] || exec "$@"
[[ " $* " == *" opt-level="[2z]" "* && " $* " != *" --test "* ]] || exec "$@"
# A later LLVM may have other names for the passes. The build then only takes longer.
"$1" "${light[@]}" --crate-name "probe_$$" --crate-type lib --emit obj=- - </dev/null &>/dev/null || exec "$@"
exec "$@" "${light[@]}"
