# Captures the underlay for the tests of encrypted networks.

capture_underlay() {
    tcpdump -i underlay -n -U -s 100 -w underlay.pcap udp port 4789 or proto gre or esp or udp port 6081 2>/dev/null &
}

# How many packets of that kind were captured.
seen() {
    tcpdump -n -r underlay.pcap "$1" 2>/dev/null | wc -l
}

# What must not be visible. Plain networks use Geneve, unless a test overrides this.
clear_text="udp port 4789 or proto gre"

assert_no_clear_text() {
    local clear
    clear=$(seen "$clear_text")
    [ "$clear" = 0 ] || { tcpdump -n -r underlay.pcap "$clear_text" 2>/dev/null | head; echo "$clear packets in clear"; exit 1; }
}

# convert NETWORK VNI OPTIONS...
convert() {
    local network=$1 vni=$2 gap
    shift 2
    gap=$(gap_during 30 "$vni" a d asterctl network update "$network" "$@" --wait verified --wait-timeout 10m)
    wait_for_all_pairs
    assert_no_clear_text
    report "$network $*: a gap of $gap ms"
}

no_secret_is_left() {
    local name rows
    for name in "${hosts[@]}"; do
        rows=$(at "$name" "ovs-vsctl show") && [[ $rows != *psk* ]] || return 1
    done
}

# Reduce BFD traffic. Otherwise the switches use two thirds of the emulated CPUs and starve the IPsec daemons.
leave_processors_to_ipsec() {
    asterctl settings --bfd-budget 100 >/dev/null
}
