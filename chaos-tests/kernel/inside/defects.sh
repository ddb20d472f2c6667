# shellcheck shell=bash
# Gives the switch port of the root of network `red` one defect after the other, and prints a row for each.
#
# The caller defines `asterctl`, and:
#   underlay_nft ARGUMENT...    runs nft beside the bridge that joins the hosts
#   transfers COMMAND [RATE]    runs transfers.py between VMs on two other hosts

# measure_defects LABEL ROOT PORT: fails if TCP is back too late, or the root is not named within a minute.
measure_defects() {
    local label=$1 root=$2 port=$3 defect name limit selection before during after seconds named began status=0
    local random='numgen random mod 100'
    for defect in "loses 2 %:60:$random lt 2" "loses 5 %:60:$random lt 5" "loses 20 %:20:$random lt 20" \
        "MTU 1400:20:ip length gt 1400"; do
        IFS=: read -r name limit selection <<<"$defect"
        restore_root "$root"
        before=$(transfers rate)
        underlay_nft "add table bridge sick; add chain bridge sick forward { type filter hook forward priority 0; }
            add rule bridge sick forward iifname $port $selection drop
            add rule bridge sick forward oifname $port $selection drop"
        began=$SECONDS
        read -r during after seconds < <(transfers recover "$before")
        named=yes
        # BFD may replace the root before the test packets have a result.
        until [[ $(asterctl verify 2>&1) =~ "$root: it "(loses|drops) ]]; do
            ((SECONDS < began + 60)) || { named=no && break; }
            sleep 1
        done
        print_defect "$label" "$name" "$before" "$during" "$after" "$seconds (<=$limit)" $named
        [[ $seconds -le $limit && $named = yes ]] || status=1
        underlay_nft delete table bridge sick
    done
    return $status
}

print_defect() {
    printf '%-18s %-11s %13s %7s %7s %13s %6s\n' "$@"
}

# The leader forgets its results, so that the host need not recover for two minutes.
restore_root() {
    local log
    log=$({
        asterctl settings --measure-paths off && asterctl settings --measure-paths on &&
            asterctl network move-center red --to "$1" --yes --wait verified --wait-timeout 120s &&
            asterctl network move-pool-center red --to "${1%/*}" --yes --wait verified --wait-timeout 120s
    } 2>&1) || { echo "$log" >&2 && exit 1; }
    # Planned moves of one network are 20 s apart.
    sleep 15
}
