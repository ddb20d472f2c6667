#!/usr/bin/env bash
# Runs benchmarks, prints their tables, and updates those in docs/reference/BENCHMARKS.md: .ci/bench.sh [SECTION...]
set -euo pipefail
cd "$(dirname "$0")/.."

sections=(planner vms cost waits failures moves xcp-ng migrations kernel-failover scale networks kernel pools mesh gateway
    web firewall dhcp paths fleet sites-controllers sites-pools shared-{100,250,sets,traffic,addresses,storms,conversions,kernel})
out=target/bench

main() {
    [ $# -gt 0 ] || set -- "${sections[@]}"
    local section part status=0 chosen=()
    for section in "$@"; do
        case $section in
            sites | shared) for part in "${sections[@]}"; do [[ $part != "$section"-* ]] || chosen+=("$part"); done ;;
            *) chosen+=("$section") ;;
        esac
    done
    set -- "${chosen[@]}"
    for section in "$@"; do
        [[ " ${sections[*]} " == *" $section "* ]] || {
            echo "bench.sh: unknown section $section; expected one of: ${sections[*]} sites shared" >&2
            exit 2
        }
    done
    mkdir -p $out
    for section in "$@"; do
        # A scenario that misses a limit fails, and its table says so. A failed build prints no table.
        measure "$section" | tee "$out/$section.out" || status=1
        [ ! -s "$out/$section.out" ] || record "$section"
    done
    return $status
}

measure() {
    case $1 in
        planner) cargo bench --profile dist --package asterism-planner --bench scale -- memory leader shapes ;;
        vms) cargo bench --profile dist --package asterism-planner --bench scale -- vms && time_vm_queries ;;
        cost) .ci/setup.sh etcd-server && cargo bench --profile dist --package asterismd --bench cost ;;
        waits) build && cargo bench --workspace --bench waits ;;
        failures | moves | scale) run_scenarios "$1" ;;
        xcp-ng) measure_xcp_ng ;;
        migrations) time_migrations ;;
        kernel-failover) .ci/setup.sh mmdebstrap genext2fs >&2 && time_kernel_failovers ;;
        networks) .ci/setup.sh ovn-central ovn-host >&2 && print_rows in_laboratory {1,20,100}:{ovn,stars,mesh} ;;
        kernel) .ci/setup.sh mmdebstrap genext2fs >&2 && print_rows on_kernel {1,20,100}:{ovn,stars,mesh} ;;
        shared-100) .ci/setup.sh ovn-central ovn-host >&2 && print_rows in_laboratory 100:{ovn,stars,shared} ;;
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
    local file section files=()
    for file in chaos-tests/lab/scenarios/*.txt; do
        case ${file##*/} in
            drain.txt | detour.txt | move-* | few-hosts.txt | resilience.txt | mesh.txt) section=moves ;;
            hosts-32.txt) if [ "$(nproc)" -gt 2 ]; then section=scale; else continue; fi ;;
            hosts-* | networks-*) section=scale ;;
            xcp-ng.txt) section=xcp-ng ;;
            *) section=failures ;;
        esac
        [ $section != "$1" ] || files+=("$file")
    done
    find_programs &&
        "$ASTERISM_BIN_DIR/asterism-lab" scenario "${files[@]}" --runs "${ROUNDS:-10}" --long --out "$out/$1"
}

# Replaces the lines between the section's marker and the next end marker. A section without a marker is only printed.
record() {
    local page=docs/reference/BENCHMARKS.md
    grep -qx "<!-- bench $1 -->" "$page" || return 0
    {
        sed "/^<!-- bench $1 -->$/q" "$page"
        echo '```text'
        { shorten <"$out/$1.out" && echo; } | cat --squeeze-blank
        printf '%s, %s cores:%s\n' "$(date -u +%F)" "$(nproc)" "$(grep -m1 '^model name' /proc/cpuinfo | cut -d: -f2)"
        echo '```'
        sed "1,/^<!-- bench $1 -->$/d" "$page" | sed -n '/^<!-- end -->$/,$p'
    } >$out/page.md
    cp $out/page.md "$page"
}

# The page explains the scenarios' columns once, and broken promises have lines of their own. One run has no median.
# The page omits some details of `mesh` and `cost`.
shorten() {
    sed '/./,$!d; /^Median \/ worst/,/TWICE:/d; s/ *$//' |
        sed -E '/^(one broadcast|idle networks), /,/^$/d; /^(writes|reads), (256 clients|.*CPU)/d' |
        perl -pe 's{( / \d+)( \(<=?\d+\))?}{$2 . " " x length $1}ge if /of 1 held$/; s/ +(PROMISES|\d+ of \d+ held)$//'
}

main "$@"
