#!/usr/bin/env bash
# Lints and type-checks the shell, Python and JavaScript files that commit 979d788 did not have yet.
# The tools for Python and JavaScript are installed into the build directory when a file needs them.
set -euo pipefail
cd "$(dirname "$0")/.."

older=(
    .ci/{run,dependencies.py,{audit,bench,lint,rocksdb,setup,test}.sh}
    chaos-tests/fuzz/fuzz.sh
    chaos-tests/kernel/{machine,run}.sh
    chaos-tests/kernel/inside/{systemctl,{capture,encrypted,hosts,ipv6,mesh,networks,plain,setting,shapes}.sh}
    chaos-tests/lab/{http-clients.sh,open-vswitch.sh,tests/end_to_end/{libvirtd.sh,web/draw.js}}
    chaos-tests/lab/tests/http_clients/{examples,failures,generated,protocol,support}.py
    chaos-tests/releases/{install-test{,-guest,-source},older,upgrade-test}.sh
    cluster-config/packaging/{postinst,postrm,prerm,{deb,package-files,rpm}.sh}
    crates/asterctl/web/{api,dom,main,panels,route,store,tables,text,widgets}.js
    crates/asterctl/web/changes/{dialog,form,moves,network-form,network,preview}.js
    crates/asterctl/web/pages/{history,hosts,networks,overview,pools,replicas,search,vms}.js
    crates/asterctl/web/topology/{layout,marks,picture,selection}.js
)
tools=$(realpath -m "${CARGO_TARGET_DIR:-target}")/linters
shell=() python=() javascript=() status=0

while IFS= read -r file; do
    [[ -f $file && " ${older[*]} " != *" $file "* ]] || continue
    case $file:$(head -c 40 "$file" | tr -d '\0' | head -n 1) in
        *.sh:* | *:'#!'*sh) shell+=("$file") ;;
        *.py:* | *:'#!'*python*) python+=("$file") ;;
        *.js:* | *.[cm]js:*) javascript+=("$file") ;;
    esac
done < <(find . \( -name .git -o -name target -o -name node_modules \) -prune -o -type f -printf '%P\n')

if ((${#shell[@]})); then
    shellcheck "${shell[@]}" || status=1
fi

if ((${#python[@]})); then
    python3 -m venv "$tools/python"
    "$tools/python/bin/pip" install --quiet --disable-pip-version-check ruff==0.17.8 mypy==2.5.0
    "$tools/python/bin/ruff" check --no-cache "${python[@]}" || status=1
    for file in "${python[@]}"; do
        "$tools/python/bin/mypy" --strict --follow-imports silent --cache-dir "$tools/mypy" "$file" || status=1
    done
fi

if ((${#javascript[@]})); then
    command -v npm >/dev/null || .ci/setup.sh npm
    npm install --silent --prefix "$tools" eslint@9.9.1 @eslint/js@9.9.1 typescript@5.9.3 @types/node@20.9.5
    # The type checker knows the globals, and finds undefined names.
    echo 'module.exports = [require("@eslint/js").configs.recommended, { rules: { "no-undef": "off" } }]' >"$tools/eslint.cjs"
    "$tools/node_modules/.bin/eslint" --config "$tools/eslint.cjs" "${javascript[@]}" || status=1
    # It also reports the older files that new ones import.
    findings=$("$tools/node_modules/.bin/tsc" --noEmit --allowJs --checkJs --strict --skipLibCheck --target es2022 \
        --module preserve --typeRoots "$tools/node_modules/@types" --types node "${javascript[@]}" || true)
    if grep -v '^ ' <<<"$findings" | grep -vFf <(printf '%s(\n' "${older[@]}") | grep .; then
        status=1
    fi
fi
exit $status
