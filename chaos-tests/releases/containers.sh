# shellcheck shell=bash
# Debian systems in systemd-nspawn, for the tests of the packages.

# Debian 13 does not boot with cgroups of version 1.
export SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1

# Creates the directory $scratch, which is removed at the end.
prepare_containers() {
    [ "$(id -u)" -eq 0 ] || fail "systemd-nspawn needs root"
    scratch=$(mktemp -d -p "${TMPDIR:-/var/tmp}") cgroup=
    trap clean_up EXIT
    create_cgroup
}

# container ROOT [OPTION...] COMMAND...
container() (
    local options=(--quiet --register=no --link-journal=no --timezone=off --console=read-only --bind-ro=/etc/hosts)
    if [ -n "$cgroup" ]; then
        echo $BASHPID >"$(mktemp -d -p "$cgroup")/cgroup.procs"
        options+=(--keep-unit)
    fi
    exec systemd-nspawn "${options[@]}" --directory "$@" </dev/null
)

# boot_guest ROOT STEP [UNIT]: boots without a network, runs `/srv/guest STEP` after that unit, and powers off.
boot_guest() {
    rm -f "$1"/srv/{log,passed}
    cat >"$1/etc/systemd/system/install-test.service" <<END
[Unit]
Wants=dbus.socket ${3:-}
After=${3:-}
SuccessAction=poweroff
FailureAction=poweroff

[Service]
Type=oneshot
TimeoutStartSec=15min
ExecStart=/srv/guest $2
ExecStart=touch /srv/passed
StandardOutput=append:/srv/log
END
    container "$1" --private-network --boot -- --unit=install-test.service >"$scratch/console" 2>&1 || cat "$scratch/console"
    cat "$1/srv/log" && [ -e "$1/srv/passed" ]
}

# A host's systemd gives each container a cgroup. Without systemd, the containers get one below this script's cgroup.
create_cgroup() {
    [ ! -d /run/systemd/system ] || return 0
    local mount
    mount=$(findmnt --types cgroup2 --first-only --noheadings --output TARGET) || fail "cgroup2 is not mounted"
    cgroup=$(mktemp -d --suffix=-asterism -p "$mount$(sed -n 's/^0:://p' /proc/self/cgroup)")
}

clean_up() {
    rm -rf --one-file-system "$scratch"
    # On a host with both versions of cgroups, systemd-nspawn creates the same cgroup in version 1.
    [ -z "$cgroup" ] || find /sys/fs/cgroup -depth -type d -path "*/${cgroup##*/}*" -delete
}

fail() {
    echo "${0##*/}: $*" >&2
    exit 1
}
