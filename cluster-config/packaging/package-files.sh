# shellcheck shell=bash disable=SC2034
# The options, the version and the files of the packages. deb.sh and rpm.sh source this file.

packaging=cluster-config/packaging
declare -A summary=(
    [asterctl]="command line client for Asterism clusters"
    [asterismd]="highly available SDN controller for private networks between VMs"
)
description="Asterism creates private layer-2 networks between virtual machines on many
hosts and pools, with Open vSwitch. It tolerates failed controllers and hosts."

# make_packages FORMAT [OPTION...] calls `build NAME ROOT` for each package, with the files of the package in ROOT.
make_packages() {
    local name
    binaries=${CARGO_TARGET_DIR:-target}/release out=target/$1 compression=xz
    shift
    while [ $# -gt 0 ]; do
        case "$1=${2:-}" in
            --binaries=?*) binaries=$2 ;;
            --out=?*) out=$2 ;;
            --compression=xz | --compression=none) compression=$2 ;;
            *) fail "invalid option $1 ${2:-}; expected --binaries DIR, --out DIR or --compression xz|none" 2 ;;
        esac
        shift 2
    done
    # VERSION-REVISION
    version=$(sed -n '1s/.*(\(.*\)).*/\1/p' $packaging/changelog)
    for name in asterctl asterismd; do
        [ -x "$binaries/$name" ] || fail "$binaries/$name is missing; build it first"
    done
    [ "$("$binaries/asterctl" -V)" = "asterctl ${version%-*}" ] ||
        fail "the first entry of $packaging/changelog has version $version, but the programs have another version"

    umask 022
    mkdir -p "$out"
    out=$(realpath "$out")
    stage=$(mktemp -d)
    trap 'rm -rf "$stage"' EXIT
    for name in asterctl asterismd; do
        common_files $name "$stage/$name"
        ${name}_files "$stage/$name"
        build $name "$stage/$name"
    done
    (cd "$out" && sha256sum -- aster*"$version"* >SHA256SUMS)
}

common_files() {
    local doc=$2/usr/share/doc/$1
    mkdir -p "$2/usr/bin" "$doc"
    strip --remove-section=.comment -o "$2/usr/bin/$1" "$binaries/$1"
    chmod 0755 "$2/usr/bin/$1"
    # In the copyright file, because minimal images delete all other documentation.
    { cat $packaging/copyright && echo && .ci/dependencies.py notices "$1"; } >"$doc/copyright"
    gzip -9n <$packaging/changelog >"$doc/changelog.gz"
}

asterctl_files() {
    local root=$1
    mkdir -p "$root/usr/share/man/man1" "$root/usr/share/bash-completion/completions" \
        "$root/usr/share/zsh/vendor-completions" "$root/usr/share/fish/vendor_completions.d"
    "$binaries/asterctl" manual "$root/usr/share/man/man1" >/dev/null
    gzip -9n "$root"/usr/share/man/man1/*.1
    "$binaries/asterctl" completions bash >"$root/usr/share/bash-completion/completions/asterctl"
    "$binaries/asterctl" completions zsh >"$root/usr/share/zsh/vendor-completions/_asterctl"
    "$binaries/asterctl" completions fish >"$root/usr/share/fish/vendor_completions.d/asterctl.fish"
    mkdir -p "$root/usr/share/asterctl"
    cp -r --no-preserve=mode cluster-config/xo-server-asterism "$root/usr/share/asterctl/"
}

asterismd_files() {
    local root=$1 doc page
    doc=$root/usr/share/doc/asterismd
    mkdir -p "$root/usr/share/man/man8"
    "$binaries/asterismd" --manual | gzip -9n >"$root/usr/share/man/man8/asterismd.8.gz"
    install -D -m 0644 cluster-config/asterismd.service "$root/usr/lib/systemd/system/asterismd.service"
    install -D -m 0644 $packaging/sysusers.conf "$root/usr/lib/sysusers.d/asterismd.conf"
    install -D -m 0644 $packaging/default "$root/etc/default/asterismd"
    install -d "$doc/examples/monitoring" "$doc/examples/host" "$doc/internals"
    install -m 0644 cluster-config/*.toml cluster-config/firewall.nft "$doc/examples/"
    install -m 0644 cluster-config/monitoring/* "$doc/examples/monitoring/"
    install -m 0644 cluster-config/host/* "$doc/examples/host/"
    install -m 0644 docs/*.{json,svg} docs/*/*.png docs/start/*.svg "$doc/"
    # Messages name a page without its folder. So all pages go into one directory, and their links lose the folders.
    for page in cluster-config/README.md docs/{ARCHITECTURE,CONTRIBUTING}.md \
        docs/{start,tasks,troubleshooting,reference}/*.md; do
        sed -E -e 's,\]\((\.\./)?(docs/)?(start|tasks|troubleshooting|reference)/,](,g' \
            -e 's,\]\(\.\./(ARCHITECTURE|CONTRIBUTING|openapi|internals),](\1,g' "$page" >"$doc/${page##*/}"
    done
    # Some internals have the name of another page, so they keep their folder.
    for page in docs/internals/*.md; do
        sed -E 's,\]\(\.\./(start|tasks|troubleshooting|reference)/,](../,g' "$page" >"$doc/${page#docs/}"
    done
}

# fail MESSAGE [EXIT_CODE]
fail() {
    echo "${0##*/}: $1" >&2
    exit "${2:-1}"
}
