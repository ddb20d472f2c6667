#!/usr/bin/env bash
# Runs benchmarks, prints their tables, and keeps them in target/bench: .ci/bench.sh [SECTION...]
#
# docs/internals/MEASURING.md explains the sections. `overview` selects those of docs/reference/BENCHMARKS.md.
set -euo pipefail
cd "$(dirname "$0")/.."

overview=(failover kernel-failover throughput shared-100 firewall elections large-fleet)
sections=("${overview[@]}" planner vms cost waits failures moves xcp-ng migrations scale networks kernel pools mesh gateway
    web dhcp paths fleet sites-controllers sites-pools shared-{250,sets,traffic,addresses,storms,conversions,kernel})
out=target/bench

main() {
    [ $# -gt 0 ] || set -- "${sections[@]}"
    local section part status=0 chosen=()
    for section in "$@"; do
        case $section in
            overview) chosen+=("${overview[@]}") ;;
            sites | shared) for part in "${sections[@]}"; do [[ $part != "$section"-* ]] || chosen+=("$part"); done ;;
            *) chosen+=("$section") ;;
        esac
    done
    set -- "${chosen[@]}"
    for section in "$@"; do
        [[ " ${sections[*]} " == *" $section "* ]] || {
            echo "bench.sh: unknown section $section; expected one of: ${sections[*]} overview sites shared" >&2
            exit 2
        }
    done
    mkdir -p $out
    for section in "$@"; do
        echo "== $section"
        # A scenario that misses a limit fails, and its table says so.
        measure "$section" | tee "$out/$section.out" || status=1
    done
    return $status
}

measure() {
    case $1 in
        planner) cargo bench --profile dist --package asterism-planner --bench scale -- memory leader shapes ;;
        vms) cargo bench --profile dist --package asterism-planner --bench scale -- vms && time_vm_queries ;;
        cost) .ci/setup.sh etcd-server && cargo bench --profile dist --package asterismd --bench cost ;;
        waits) build && cargo bench --workspace --bench waits ;;
        failover | failures | moves | scale) run_scenarios "$1" ;;
        xcp-ng) measure_xcp_ng ;;
        migrations) time_migrations ;;
        kernel-failover) .ci/setup.sh mmdebstrap genext2fs >&2 && time_kernel_failovers ;;
        networks) .ci/setup.sh ovn-central ovn-host >&2 && print_rows in_laboratory {1,20,100}:{ovn,stars,mesh} ;;
        kernel) .ci/setup.sh mmdebstrap genext2fs >&2 && print_rows on_kernel {1,20,100}:{ovn,stars,mesh} ;;
        shared-100) .ci/setup.sh ovn-central ovn-host >&2 && repeat_rows 100:{ovn,shared} ;;
        shared-250) .ci/setup.sh ovn-central ovn-host >&2 && print_rows in_laboratory 250:{ovn,shared} ;;
        shared-sets) .ci/setup.sh ovn-central ovn-host >&2 && compare_with ovn tunnel-sets.sh ;;
        shared-kernel) .ci/setup.sh mmdebstrap genext2fs >&2 && print_rows on_kernel {1,100}:{ovn,shared} ;;
        shared-traffic) measure_sharing traffic 60 ;;
        shared-conversions) measure_sharing conversions 3 ;;
        shared-addresses | shared-storms) measure_sharing "${1#shared-}" 1 ;;
        firewall) .ci/setup.sh ovn-central ovn-host iperf3 >&2 && compare_with ovn firewall.sh "${ROUNDS:-5}" ;;
        dhcp) .ci/setup.sh dnsmasq-base >&2 && compare_with dnsmasq dhcp.sh "${ROUNDS:-5}" ;;
        paths) .ci/setup.sh mmdebstrap genext2fs iperf3 >&2 && measure_paths ;;
        fleet) measure_fleet ;;
        large-fleet) repeat_large_fleet ;;
        elections) .ci/setup.sh etcd-server etcd-client >&2 && time_elections ;;
        throughput) find_programs && "$ASTERISM_BIN_DIR/asterism-lab" shapes traffic --rounds "${ROUNDS:-40}" ;;
        pools) measure_pools ;;
        mesh) compare_shapes ;;
        gateway) time_gateway_failures ;;
        sites-controllers) .ci/setup.sh etcd-server etcd-client && measure_sites controllers ;;
        sites-pools) measure_sites pools ;;
        web) .ci/setup.sh chromium chromium-driver && build && cargo bench --workspace --bench web ;;
    esac
}

# One selection of targets for all sections, so that they share the compiled dependencies.
build() {
    cargo build --release --workspace --bins --test lab --bench web
}

time_vm_queries() {
    build || return
    printf '\nasterctl with 200 VMs in the laboratory, longest of three runs\n'
    cargo test --release --workspace --test lab -- inventory:: --nocapture 2>&1 |
        tee $out/vms.log | sed -n 's/.*QUERY //p'
}

# The tests only drive the programs, so they need no release build.
time_gateway_failures() {
    find_programs && cargo build --workspace --bins --test lab || return
    printf '%-30s %14s %12s\n' 'longest gap, ms' 'from the VLAN' 'between VMs'
    {
        run_gateway_tests failures || return
        for _ in $(seq "${ROUNDS:-5}"); do run_gateway_tests shared || return; done
    } 2>&1 | tee $out/gateway.log | sed -n 's/.*GAP //p'
}

time_migrations() {
    find_programs && cargo build --workspace --bins --test lab || return
    printf '%-44s %5s %7s %6s\n' 'ms until the VM is reached' RUNS MEDIAN WORST
    ROUNDS=${ROUNDS:-4} cargo test --workspace --test lab -- end_to_end::migrations:: --nocapture --test-threads 2 2>&1 |
        tee $out/migrations.log | sed -n 's/.*FOUND //p' | sort
}

time_kernel_failovers() {
    find_programs || return
    chaos-tests/kernel/run.sh failover strongswan "${ROUNDS:-30}" | tee $out/kernel-failover.log | tail -n 1
}

run_gateway_tests() {
    cargo test --workspace --test lab -- "gateway::$1::exclusive_" --nocapture --test-threads 1
}

# Sets ASTERISM_BIN_DIR. The controllers forward no traffic, so ASTERISM_BIN_DIR=target/debug may replace the build.
find_programs() {
    [ -n "${ASTERISM_BIN_DIR:-}" ] || build || return
    ASTERISM_BIN_DIR=$(realpath "${ASTERISM_BIN_DIR:-${CARGO_TARGET_DIR:-target}/release}")
    export ASTERISM_BIN_DIR
    echo "${ASTERISM_BIN_DIR##*/} build"
}

in_laboratory() {
    PATH=$ASTERISM_BIN_DIR:$PATH chaos-tests/lab/many-networks.sh "$2" "$1"
}

on_kernel() {
    chaos-tests/kernel/run.sh many strongswan "$@"
}

# print_rows COMMAND NUMBER:KIND...: the command takes the number and the kind of networks, and prints a row.
print_rows() {
    find_programs || return
    local row status=0
    chaos-tests/lab/many-networks.sh
    for row in "${@:2}"; do
        "$1" "${row%:*}" "${row#*:}" || status=1
    done
    return $status
}

# repeat_rows NUMBER:KIND...: the kinds take turns, so that a change of the machine's speed affects them alike.
repeat_rows() {
    local rows=()
    for _ in $(seq "${ROUNDS:-5}"); do rows+=("$@"); done
    print_rows in_laboratory "${rows[@]}"
}

# compare_with PEER SCRIPT [ARGUMENT...]: a script of the laboratory prints a header, and a row for each system.
compare_with() {
    find_programs && "chaos-tests/lab/$2" || return
    local system
    for system in "$1" asterism; do
        PATH=$ASTERISM_BIN_DIR:$PATH "chaos-tests/lab/$2" "$system" "${@:3}" || return
    done
}

measure_paths() {
    find_programs && chaos-tests/lab/sick-center.sh || return
    local part status=0
    for part in own shared root kernel "idle ${ROUNDS:-3}" "calm ${ROUNDS:-30}" "flood ${ROUNDS:-8}"; do
        # shellcheck disable=SC2086
        case $part in
            kernel) chaos-tests/kernel/run.sh sick ;;
            *) PATH=$ASTERISM_BIN_DIR:$PATH chaos-tests/lab/sick-center.sh $part ;;
        esac || status=1
    done
    return $status
}

# Real hosts have their own disks.
measure_fleet() {
    find_programs &&
        TMPDIR=/dev/shm "$ASTERISM_BIN_DIR/asterism-fleet" operation 32:20 320:200 1024:1000 && echo &&
        TMPDIR=/dev/shm "$ASTERISM_BIN_DIR/asterism-fleet" power-cut 320:200
}

repeat_large_fleet() {
    local sizes=()
    for _ in $(seq "${ROUNDS:-5}"); do sizes+=(1024:1000); done
    find_programs && TMPDIR=/dev/shm "$ASTERISM_BIN_DIR/asterism-fleet" operation "${sizes[@]}"
}

# The table always begins with a LAN.
time_elections() {
    find_programs &&
        "$ASTERISM_BIN_DIR/asterism-lab" distance controllers --only "80 ms" --seconds 1 --rounds "${ROUNDS:-7}"
}

measure_sharing() {
    find_programs && "$ASTERISM_BIN_DIR/asterism-lab" sharing "$1" --rounds "${ROUNDS:-$2}"
}

measure_pools() {
    find_programs || return
    {
        "$ASTERISM_BIN_DIR/asterism-lab" scale --pools 1 --hosts 16 --real --steady 10 && echo &&
            "$ASTERISM_BIN_DIR/asterism-lab" scale --pools 50 --hosts 16 --steady 10
    } | grep -v ' calls, '
}

measure_sites() {
    find_programs && "$ASTERISM_BIN_DIR/asterism-lab" distance "$1" --rounds "${ROUNDS:-3}"
}

compare_shapes() {
    .ci/setup.sh mmdebstrap genext2fs >&2 && find_programs || return
    local entry rounds benchmark status=0
    for entry in "240 traffic" "32 kernel" "5 interruptions" "5 broadcasts --hosts "{8,16,32} \
        "3 idle --hosts "{8,"8 --networks 4",16}; do
        rounds=${ROUNDS:-${entry%% *}} benchmark=${entry#* }
        echo
        # shellcheck disable=SC2086
        case $benchmark in
            kernel) chaos-tests/kernel/run.sh shapes strongswan "$rounds" ;;
            *) "$ASTERISM_BIN_DIR/asterism-lab" shapes $benchmark --rounds "$rounds" ;;
        esac || { echo "$benchmark: failed"; status=1; }
    done
    return $status
}

measure_xcp_ng() {
    find_programs >/dev/null || return
    local status=0
    run_scenarios xcp-ng || status=1
    echo
    unshare --user --map-root-user --net chaos-tests/lab/revalidator.py && return $status
}

run_scenarios() {
    find_programs || return
    local name section names=()
    for name in $("$ASTERISM_BIN_DIR/asterism-lab" scenario --list); do
        case $name in
            drain | detour | move-* | few-hosts | resilience | mesh) section=moves ;;
            hosts-32) if [ "$(nproc)" -gt 2 ]; then section=scale; else continue; fi ;;
            hosts-* | networks-*) section=scale ;;
            center-dies | root-dies) section=failover ;;
            xcp-ng) section=xcp-ng ;;
            *) section=failures ;;
        esac
        [ $section != "$1" ] || names+=("$name")
    done
    "$ASTERISM_BIN_DIR/asterism-lab" scenario "${names[@]}" --runs "${ROUNDS:-10}" --long --out "$out/$1"
}

main "$@"
