#!/usr/bin/env bash
# Compiles the RocksDB source of the crate librocksdb-sys into a static library, and prints the directory of the library.
#
# The crate's own build parses the same headers for each of 360 files, and cargo repeats that build for each profile and
# clone. This script compiles a few large units (a unity build), once, into the user's cache directory.
# CXX and CXXFLAGS select the compiler and further flags. CARGO_BUILD_JOBS limits the number of parallel compilers.
set -euo pipefail
cd "$(dirname "$0")/.."

read -ra compiler <<<"${CXX:-g++}"
read -ra user_flags <<<"${CXXFLAGS:-}"
# The definitions are those of the crate's build.rs for Linux. Compare them when the crate is updated.
flags=(
    -std=c++20 -Og -w -pipe -fPIC -fno-semantic-interposition -ffunction-sections -fdata-sections -include cstdint
    -I. -Irocksdb -Irocksdb/include
    -DNDEBUG -DHAVE_ALIGNED_NEW -DHAVE_UINT128_EXTENSION -DOS_LINUX -DROCKSDB_PLATFORM_POSIX -DROCKSDB_LIB_IO_POSIX
    -DROCKSDB_SCHED_GETCPU_PRESENT -DROCKSDB_AUXV_GETAUXVAL_PRESENT -DROCKSDB_FALLOCATE_PRESENT -DROCKSDB_RANGESYNC_PRESENT
    # xxHash asks for this with -Og, which cannot inline its functions.
    -DXXH_NO_INLINE_HINTS=1
    "${user_flags[@]}"
)
# Only functions that Asterism does not call refer to these files, and the linker drops those functions. If it reports
# an undefined symbol of RocksDB, take that symbol's file off this list.
unused=(
    tools/ test_util/transaction db/{experimental,repair} table/{external_table,sst_file_dumper,sst_file_reader}
    utilities/{agg_merge,backup,blob_db,cache_dump,cassandra,checkpoint,copy_engine,debug,env_mirror,fault_injection}
    utilities/{option_change_migration,persistent_cache,secondary_index,simulator_cache,sorted_run_builder}
    utilities/transactions/{lock,optimistic,pessimistic,transaction_,write_}
)
# Each unit parses the headers again. So two cores get two units, unless the memory is too small for such large ones.
if (($(nproc) <= 2 && $(awk '/^MemTotal:/ { print $2 }' /proc/meminfo) >= 7000000)); then
    units=2 memory_per_unit_kb=3000000
else
    units=6 memory_per_unit_kb=2000000
fi

main() {
    local version key library
    version=$(sed -n '/^name = "librocksdb-sys"/{n;s/^version = "\(.*\)"/\1/p}' Cargo.lock)
    key=$({ "${compiler[@]}" --version | sed -n 1p && echo "$(uname -m) ${flags[*]} ${unused[*]} $units"; } | sha256sum)
    library=${XDG_CACHE_HOME:-${HOME:-$PWD/target}/.cache}/asterism-rocksdb/$version-${key:0:16}
    mkdir -p "$library"
    # Another clone may be compiling the same library.
    exec 9>"$library/lock"
    flock 9
    if [ ! -e "$library/librocksdb.a" ]; then
        echo "rocksdb.sh: compiling RocksDB ${version#*+} into $library; this takes a few minutes, once" >&2
        compile "$library" >&2
    fi
    echo "$library"
}

# An interrupted run leaves its finished units for the next run.
compile() {
    local work=$1/units manifest unit
    manifest=$(cargo metadata --locked --format-version 1 --filter-platform host-tuple | python3 -c '
import json, sys
print(next(p["manifest_path"] for p in json.load(sys.stdin)["packages"] if p["name"] == "librocksdb-sys"))')
    cd "$(dirname "$manifest")"
    mkdir -p "$work"
    write_units "$work"
    # shellcheck disable=SC2016
    for unit in "$work"/*.cc; do
        [ -e "$unit.o" ] || echo "$unit"
    done | xargs -d '\n' -P "$(job_count)" -I UNIT \
        sh -c '"$@" -c "$0" -o "$0.tmp" && mv "$0.tmp" "$0.o" && echo "rocksdb.sh: compiled ${0##*/}"' \
        UNIT "${compiler[@]}" "${flags[@]}"
    rm -f "$work/librocksdb.a"
    ar crs "$work/librocksdb.a" "$work"/*.o
    sync "$work/librocksdb.a"
    mv "$work/librocksdb.a" "$1/"
    rm -r "$work"
}

# The units have equal sizes. Neighbours in the list share a unit, because they instantiate the same templates.
write_units() {
    grep -Ev "^($(IFS='|'; echo "${unused[*]}"))|^$" rocksdb_lib_sources.txt | sed 's,^,rocksdb/,; s,.*/build_version,build_version,' |
        xargs stat --format '%s %n' | awk -v work="$1" -v units=$units '
            { start[NR] = total; file[NR] = $2; total += $1 }
            END {
                for (i = 1; i <= NR; i++) {
                    unit = sprintf("%s/unit-%d-of-%d.cc", work, 1 + start[i] * units / total, units)
                    print "#include \"" file[i] "\"" >unit
                }
            }'
}

job_count() {
    local jobs memory_kb
    jobs=$(nproc)
    [[ ! ${CARGO_BUILD_JOBS:-} =~ ^[1-9][0-9]*$ ]] || jobs=$CARGO_BUILD_JOBS
    memory_kb=$(awk '/^MemAvailable:/ { print $2 }' /proc/meminfo)
    ((jobs * memory_per_unit_kb <= memory_kb)) || jobs=$((memory_kb / memory_per_unit_kb))
    echo $((jobs > 0 ? jobs : 1))
}

main
