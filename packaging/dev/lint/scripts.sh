#!/usr/bin/env bash
# Lints the shell, Python, JavaScript and TypeScript files of the repository, tests included, and
# type-checks those that are not tests. The files in exempt.txt are skipped.
#
# A language's tools are installed when it has a file to check.
set -euo pipefail

cd "$(dirname "${BASH_SOURCE[0]}")/../../.."
config=packaging/dev/lint
cache=${STROWGER_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/strowger}
shell=() python=() python_source=() web=() web_source=()

# Prints the language of a file: its extension, or else what its shebang names.
language_of() {
    case ${1##*/} in
    *.*) echo "${1##*.}" ;;
    *) sed -nE '1{s/^#!.*python.*/py/p; s/^#!.*[/ ]node.*/js/p; s/^#!.*[/ ](ba|da)?sh\b.*/sh/p}; q' "$1" ;;
    esac
}

is_test() {
    [[ /$1 = */tests/* || $1 = *.test.* ]]
}

# Prints the install directory of the tools pinned in the file $1.
tools_dir() {
    echo "$cache/tools/lint-$(sha256sum <"$1" | cut -c1-12)"
}

files=$(git -c core.quotePath=false ls-files --cached --others --exclude-standard ':!*.rs' ':!*.md')
while IFS= read -r file; do
    [ -f "$file" ] || continue
    case $(language_of "$file") in
    sh | bash) shell+=("$file") ;;
    py)
        python+=("$file")
        is_test "$file" || python_source+=("$file")
        ;;
    js | mjs | cjs | jsx | ts | mts | cts | tsx)
        web+=("$file")
        # An entry point in vendor/ only re-exports a library, whose types are in a .d.ts file.
        is_test "$file" || [[ $file = */vendor/*.js ]] || web_source+=("$file")
        ;;
    esac
done < <(grep -vxFf "$config/exempt.txt" <<<"$files")

status=0

if [ ${#shell[@]} -gt 0 ]; then
    command -v shellcheck >/dev/null || packaging/setup.sh apt shellcheck
    echo "shellcheck: ${shell[*]}"
    shellcheck "${shell[@]}" || status=1
fi

if [ ${#python[@]} -gt 0 ]; then
    tools=$(tools_dir "$config/requirements.txt")
    if [ ! -e "$tools/installed" ]; then
        python3 -c 'import ensurepip' 2>/dev/null || packaging/setup.sh apt python3-venv
        python3 -m venv --clear "$tools"
        "$tools/bin/pip" install --quiet --disable-pip-version-check --no-compile \
            -r "$config/requirements.txt"
        touch "$tools/installed"
    fi
    echo "ruff, mypy: ${python[*]}"
    "$tools/bin/ruff" check --quiet --no-cache --select B,E,F,I,UP --line-length 100 "${python[@]}" \
        || status=1
    [ ${#python_source[@]} -eq 0 ] \
        || "$tools/bin/mypy" --strict --scripts-are-modules --follow-imports silent \
            --cache-dir "$tools/cache" "${python_source[@]}" || status=1
fi

if [ ${#web[@]} -gt 0 ]; then
    tools=$(tools_dir "$config/package.json")
    if [ ! -e "$tools/installed" ]; then
        packaging/setup.sh node
        install -D -m 644 -t "$tools" "$config/package.json"
        npm install --prefix "$tools" --no-audit --no-fund --ignore-scripts --loglevel error
        touch "$tools/installed"
    fi
    # The configuration imports its plugins, so it has to be next to them.
    cp "$config/eslint.config.mjs" "$tools"
    echo "eslint, tsc: ${web[*]}"
    "$tools/node_modules/.bin/eslint" --config "$tools/eslint.config.mjs" --max-warnings 0 "${web[@]}" \
        || status=1
    if [ ${#web_source[@]} -gt 0 ]; then
        web_source=("${web_source[@]/#"$config"/$tools}")
        code=0
        # typescript-eslint needs the API of TypeScript 6, so version 7 is installed under an alias.
        report=$("$tools/node_modules/typescript-7/bin/tsc" --noEmit --strict --allowJs --checkJs --skipLibCheck \
            --target es2022 --module preserve --pretty false "${web_source[@]}") || code=$?
        # tsc also reports on the exempt files that a checked file imports.
        [ "$code" -eq 0 ] || awk -F'(' '
            NR == FNR { exempt[$0]; next }
            !/^ / { skip = $1 in exempt }
            !skip { print; failed = 1 }
            END { exit failed }' "$config/exempt.txt" - <<<"$report" || status=1
    fi
fi

exit "$status"
